//! Seeds for ELF files.

/// An ELF section's name, type and content.
pub(crate) type Section<'a> = (&'a str, u32, &'a [u8]);

/// `SHT_PROGBITS`, `SHT_SYMTAB` and `SHT_STRTAB` (System V ABI, chapter 4).
pub(crate) const CONTENT: u32 = 1;
const SYMBOLS: u32 = 2;
const STRINGS: u32 = 3;
const HEADER: usize = 64;

/// Builds an amd64 ELF file with these sections. A symbol table links to the section before it.
pub(crate) fn elf(sections: &[Section<'_>]) -> Vec<u8> {
    let mut names = vec![0];
    let mut file = vec![0; HEADER];
    let mut table = vec![0; HEADER];
    let mut add = |names: &mut Vec<u8>, name: &str, kind: u32, content: &[u8], link: usize| {
        let mut header = [0; HEADER];
        let mut put = |at: usize, value: usize| {
            let value = u32::try_from(value).unwrap().to_le_bytes();
            header[at..at + 4].copy_from_slice(&value);
        };
        put(0, names.len());
        names.extend(name.as_bytes());
        names.push(0);
        put(4, kind as usize);
        put(24, file.len());
        let content = if name == ".shstrtab" {
            names.as_slice()
        } else {
            content
        };
        put(32, content.len());
        put(40, link);
        put(56, if kind == SYMBOLS { 24 } else { 0 });
        file.extend(content);
        table.extend(header);
    };
    for (at, (name, kind, content)) in sections.iter().enumerate() {
        let link = if *kind == SYMBOLS { at } else { 0 };
        add(&mut names, name, *kind, content, link);
    }
    add(&mut names, ".shstrtab", STRINGS, &[], 0);
    let count = u8::try_from(sections.len() + 2).unwrap();
    let start = u32::try_from(file.len()).unwrap();
    file.extend(table);
    file[..7].copy_from_slice(b"\x7FELF\x02\x01\x01");
    for (at, value) in [(16, 1), (18, 62), (20, 1), (52, 64), (58, 64), (60, count)] {
        file[at] = value;
    }
    file[62] = count - 1;
    file[40..44].copy_from_slice(&start.to_le_bytes());
    file
}

/// Builds a kernel module that has dependencies and exports a symbol.
pub(crate) fn kernel_module() -> Vec<u8> {
    let mut symbols = vec![0; 24];
    symbols.extend([1, 0, 0, 0]);
    symbols.resize(48, 0);
    elf(&[
        (
            ".modinfo",
            CONTENT,
            b"name=a_b\0depends=c,d\0alias=pci:v1*\0",
        ),
        (".strtab", STRINGS, b"\0__ksymtab_start\0"),
        (".symtab", SYMBOLS, &symbols),
    ])
}

/// Builds a binary with Go build information (`debug/buildinfo`).
pub(crate) fn go_program() -> Vec<u8> {
    const LINES: &str = "path\texample.org/x\nmod\texample.org/x\t(devel)\t\n\
        dep\texample.org/a\tv1.0.0\th1:AAAA=\n=>\t../b\t(devel)\t\n\
        build\t-trimpath=true\nbuild\t-ldflags=\"-s -w\"\n";
    let lines = format!("{:16}{LINES}{:16}", "", "");
    let mut section = b"\xff Go buildinf:\x08\x02".to_vec();
    section.resize(32, 0);
    for text in ["go1.26.10", &lines] {
        section.push(u8::try_from(text.len() % 128).unwrap() | 0x80);
        section.push(u8::try_from(text.len() / 128).unwrap());
        section.extend(text.as_bytes());
    }
    elf(&[(".go.buildinfo", CONTENT, &section)])
}
