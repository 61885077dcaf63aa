//! Seeded random command lines for the text tools. The interpreter must give the real tool's result, or
//! refuse. `TEXT_TOOL_CASES` sets their number for each test.

use crate::dash::{run_with_dash, run_with_interpreter};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rayon::prelude::*;

const PUNCTUATION: &str = r##"!"#$%&'()*+,-./:;<=>?@[\]^_`{|}~"##;

/// Formats of printf: no input, an empty line, and text with and without a final newline.
const INPUTS: [&str; 9] = [
    "",
    r"\n",
    "ab",
    r"a b\nab:ab, c\n\n  b\ta \nAB\naab<a>x</a>",
    r"one=1\ntwo = 2\n# three\n[four]\nabcd\nab\n",
    r"10 b\n9 a\n-1 c\n1.5 a\n1.2.3 z\n007 b\n-0 y\n\n2K x\n10 a\n",
    r"v1.10\nv1.9\nv1.9~rc\nv1.9a\nx.tar.gz\nx1.tar\n.b\nB\nv1-2\n",
    r"caf\303\251 b\nb:\303\234:c\r\n",
    r"a\\ b \047c d\047\n x  y \nz\n",
];

fn quote(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// Compares the cases, of which at most `percent` may be refused.
#[track_caller]
fn compare(scripts: &[String], percent: usize) {
    let results = scripts.par_iter().map(|script| {
        let own = run_with_interpreter(script);
        let real = (own.status != -1).then(|| run_with_dash(script))?;
        Some((own != real).then(|| format!("{script}\n--- real: {real:?}--- imgbuild: {own:?}")))
    });
    let accepted: Vec<Option<String>> = results.flatten().collect();
    let mut wrong: Vec<&str> = accepted.iter().flatten().map(String::as_str).collect();
    wrong.sort_by_key(|case| case.len());
    assert!(
        wrong.is_empty(),
        "{} cases differ:\n{}",
        wrong.len(),
        wrong[..wrong.len().min(8)].join("\n")
    );
    let refused = scripts.len() - accepted.len();
    assert!(
        refused * 100 <= scripts.len() * percent,
        "{refused} of {} were refused",
        scripts.len()
    );
}

struct Dice(StdRng);

impl Dice {
    /// Returns one of the choices, which are separated by `¦`.
    fn pick(&mut self, choices: &str) -> String {
        (*choices
            .split('¦')
            .collect::<Vec<_>>()
            .choose(&mut self.0)
            .unwrap())
        .to_owned()
    }

    fn several(
        &mut self,
        most: usize,
        separator: &str,
        mut one: impl FnMut(&mut Self) -> String,
    ) -> String {
        let count = self.0.random_range(1..=most);
        (0..count)
            .map(|_| one(self))
            .collect::<Vec<_>>()
            .join(separator)
    }

    fn options(&mut self, choices: &str) -> String {
        self.several(2, " ", |dice| dice.pick(choices))
    }

    fn files(&mut self) -> String {
        self.pick("¦¦¦f¦f g¦- f¦f missing¦<f")
    }

    fn regex(&mut self, is_extended: bool) -> String {
        let pattern = self.several(3, "", |dice| {
            let atom = dice.pick(r"a¦b¦a¦ ¦.¦[ab]¦[^a]¦[a-c]¦[[:alpha:]]¦[[:space:]]¦[[:punct:]]¦(a|ab)¦(ab)¦(b|)¦<¦=¦é¦\t¦\.");
            atom + &dice.pick("¦¦¦¦*¦*¦+¦?¦|")
        });
        let pattern = format!("{}{pattern}{}", self.pick("¦¦¦^"), self.pick("¦¦¦$"));
        let escape = |char| {
            (!is_extended && "()|+?{}".contains(char))
                .then_some('\\')
                .into_iter()
                .chain([char])
        };
        pattern.chars().flat_map(escape).collect()
    }
}

#[track_caller]
fn compare_random(percent: usize, draw: impl Fn(&mut Dice) -> String) {
    let count = std::env::var("TEXT_TOOL_CASES").map_or(300, |text| text.parse().unwrap());
    let script = |seed| {
        let mut dice = Dice(StdRng::seed_from_u64(seed));
        let [one, two] = [(); 2].map(|()| INPUTS.choose(&mut dice.0).unwrap());
        format!(
            "printf '{one}' >f; printf '{two}' >g\ncat f | {}",
            draw(&mut dice)
        )
    };
    compare(&(0..count).map(script).collect::<Vec<_>>(), percent);
}

#[test]
fn every_punctuation_mark_in_patterns_and_brackets() {
    let mut scripts = Vec::new();
    for mark in PUNCTUATION.chars() {
        let input = quote(&"a@b\n@\nab\n@@a\na\\b\nb@".replace('@', &mark.to_string()));
        for form in [
            "@", "a@b", "@a", "a@", r"\@", r"a\@b", "[@]", "[^@]", "[a@]", "[@a]", "[@-~]", r"[\@]",
        ] {
            let pattern = form.replace('@', &mark.to_string());
            let substitution = quote(&format!("s/{pattern}/<&>/g"));
            let commands = [
                format!("grep -e {}", quote(&pattern)),
                format!("grep -Eoe {}", quote(&pattern)),
                format!("sed {substitution}"),
                format!("sed -E {substitution}"),
                format!(
                    "awk {}",
                    quote(&format!("{{ gsub(/{pattern}/, \"<&>\") }} 1"))
                ),
                format!("tr -d -- {}", quote(&pattern)),
            ];
            scripts.extend(commands.map(|command| format!("printf %s {input} | {command}")));
        }
        for form in ["s/a/@/", r"s/a/\@/", "s@a@x@", r"s@\@@x@g", "y/@/x/"] {
            let script = quote(&form.replace('@', &mark.to_string()));
            scripts.push(format!("printf %s {input} | sed {script}"));
        }
        let mark = quote(&mark.to_string());
        for tool in [
            "grep -Fwe @",
            "cut -f2 -d @",
            "sort -k2 -t @",
            "awk -F @ '{ print NF }'",
            "paste -sd @",
            "xargs -d @",
        ] {
            scripts.push(format!("printf %s {input} | {}", tool.replace('@', &mark)));
        }
    }
    compare(&scripts, 5);
}

#[test]
fn sed_substitutions() {
    compare_random(2, |dice| {
        let option = dice.pick("¦-E");
        let regex = dice.regex(!option.is_empty()) + &dice.pick(r"¦¦¦¦\b¦\>¦\w¦\s¦\r");
        let replacement = dice.pick(r"¦x¦[&]¦\n¦\U&¦\u&x¦\&¦\r¦\x27¦\t");
        let script = format!(
            "s/{regex}/{replacement}/{}",
            dice.pick("¦g¦g¦2¦2g¦p¦I¦w out")
        );
        format!("sed {option} {} {}", quote(&script), dice.files())
    });
}

#[test]
fn sed_commands() {
    compare_random(20, |dice| {
        let script = dice.several(3, "\n", |dice| {
            let address = dice.pick("¦¦¦1¦2¦$¦$!¦/a/¦/b/!¦2,3¦2,1¦1,/b/¦0,/b/¦/a/,/b/¦/a/,+1¦2,$¦1~2¦2,~2");
            address + &dice.pick(r"p¦d¦N¦n¦P¦D¦G¦H¦h¦g¦x¦=¦q¦q3¦Q¦a x¦a\ x\ny¦i x¦c x¦r g¦w out¦y/ab/ba/¦s/a/b/¦{p;p}¦b¦t¦T¦l")
        });
        // D after G or g may never end.
        let script = if script.contains(['G', 'g', 'x']) {
            script.replace('D', "d")
        } else {
            script
        };
        format!(
            "sed {} {} {}",
            dice.pick("¦¦-n¦-s¦-z¦-i g"),
            quote(&script),
            dice.files().replace("- ", "")
        )
    });
}

#[test]
fn grep() {
    compare_random(8, |dice| {
        let kind = dice.pick("¦-E");
        let regex = quote(&dice.regex(!kind.is_empty()));
        let options = dice.options(
            "¦-v¦-c¦-o¦-i¦-n¦-x¦-w¦-q¦-l¦-L¦-h¦-H¦-s¦-m1¦-A1¦-B1¦-C0¦-r g¦-e b¦--color=never",
        );
        format!("grep {kind} -e {regex} {options} {}", dice.files())
    });
}

#[test]
fn awk() {
    compare_random(10, |dice| {
        let regex = dice.regex(true).replace("(b|)", "b").replace('|', "|b");
        let pattern = dice.pick(
            "¦¦¦/@/¦$2 ~ /@/¦NR == 2¦NF¦$1 > 5¦$3 == 0¦$3 == \"\"¦!seen[$2]++¦/a/, /b/¦END¦BEGIN",
        );
        let action = dice.several(2, "; ", |dice| {
            dice.pick(concat!(
                r#"print¦print $2, NF, NR¦print $NF¦print length($0)¦$2 = "x"; print¦NF = 1; print¦print $1 + 1¦"#,
                r#"print $1 / 3¦print toupper($0)¦print substr($0, 2, 2)¦print substr($0, 0, 2)¦print index($0, "b")¦"#,
                r#"sub(/@/, "[&]"); print¦print gsub(/@/, "\\&"), $0¦print match($0, /@/), RLENGTH¦"#,
                r#"print split($0, a, ":"), a[2]¦print split($0, a, /b/)¦printf "%-4s|%3d|%c\n", $1, $1, 65¦"#,
                r#"printf "%5.1f %e %g %x\n", $1, $1, $1, 255¦print "a\tb\.\101"¦print $1 $2 > "out"¦exit 3¦print FNR"#,
            ))
        });
        let program = format!("{pattern} {{ {action} }}").replace('@', &regex);
        let options = dice.pick(r"¦¦¦-F:¦-F'[ =]+'¦-F'\t'¦-v OFS=-¦-v RS=¦-v RS=b¦-v ORS='\n\n'");
        format!("awk {options} {} {}", quote(&program), dice.files())
    });
}

#[test]
fn printf() {
    compare_random(1, |dice| {
        let format = dice.several(2, "|", |dice| {
            let escape = dice.pick(r#"¦¦¦\n¦\101¦\"¦\\¦\q¦%%"#);
            let [flag, width, letter] =
                ["¦¦-¦0¦+¦ ¦#", "¦¦5¦.2¦6.3¦.0", "s¦s¦d¦d¦x¦o¦u¦c¦b¦f¦e¦g¦y"]
                    .map(|choices| dice.pick(choices));
            format!("{escape}%{flag}{width}{letter}")
        });
        let arguments = dice.several(3, " ", |dice| {
            quote(&dice.pick(r"¦0¦7¦-12¦0x1f¦1234567¦2.5¦ab¦'a¦é¦a\tb¦a\cb"))
        });
        format!("printf {} {arguments}", quote(&format))
    });
}

#[test]
fn expr() {
    compare_random(3, |dice| {
        let operand = |dice: &mut Dice| {
            dice.pick("0¦1¦7¦-2¦007¦+3¦''¦ab¦aab¦é¦9223372036854775807¦length ab¦substr abc 2 1¦index abc c¦'(' 1 + 2 ')'")
        };
        let rest = dice.several(2, " ", |dice| {
            match dice.pick("+¦-¦*¦/¦%¦=¦!=¦<¦>=¦|¦&¦:¦:").as_str() {
                ":" => format!(": {}", quote(&dice.regex(false))),
                operator => format!("{} {}", quote(operator), operand(dice)),
            }
        });
        format!("expr {} {rest}", operand(dice))
    });
}

#[test]
fn tr() {
    compare_random(45, |dice| {
        let set = |dice: &mut Dice| {
            quote(&dice.several(2, "", |dice| dice.pick(r"a¦ab¦a-z¦A-Z¦ ¦\n¦\t¦\141¦-¦é¦[a-c]¦[:lower:]¦[:upper:]¦[:space:]¦[x*]¦[x*2]¦[=a=]")))
        };
        let options = dice.pick("¦¦¦-d¦-s¦-c¦-cd¦-cs¦-ds¦-t");
        let second = if options.ends_with('d') {
            String::new()
        } else {
            set(dice)
        };
        format!("tr {options} -- {} {second}", set(dice))
    });
}

#[test]
fn sort() {
    compare_random(8, |dice| {
        let keys =
            dice.pick("¦¦¦-k2¦-k2,2¦-k1n¦-k2,2 -k1,1nr¦-k1.2,1.3¦-k2.2b¦-t: -k2¦-t. -k2,2n¦-k1V");
        format!(
            "sort {} {keys} {}",
            dice.options("¦¦-n¦-r¦-u¦-f¦-b¦-V¦-h¦-s¦-o out"),
            dice.files()
        )
    });
}

#[test]
fn lines_and_columns() {
    compare_random(15, |dice| {
        let command = match dice.pick("cut¦cut¦head¦tail¦wc¦paste¦tac").as_str() {
            "cut" => {
                let list = dice.pick("1¦2¦2-¦-2¦1,3¦3,1¦2-3¦0¦3-1");
                format!(
                    "cut {}{list} {}",
                    dice.pick("-c¦-b¦-f¦-d: -f¦-d' ' -f"),
                    dice.pick("¦¦¦-s¦--complement¦--output-delimiter=+")
                )
            }
            "wc" => format!("wc {}", dice.options("¦-l¦-w¦-c¦-m")),
            "paste" => format!(
                "paste {}",
                dice.options(r"¦-s¦-d,¦-d',;'¦-d'\n'¦-d'\0'¦- -")
            ),
            "tac" => format!("tac {}", dice.pick("¦¦¦-b")),
            tool => format!(
                "{tool} {} {}",
                dice.pick("¦-1¦-n2¦-n0¦-n -1¦-n +2¦-c3¦-c -2¦-c +2¦+2"),
                dice.pick("¦¦-q¦-v")
            ),
        };
        format!("{command} {}", dice.files())
    });
}

#[test]
fn seq_and_xargs() {
    compare_random(12, |dice| match dice.pick("seq¦xargs¦xargs").as_str() {
        "seq" => format!(
            "seq {} {}",
            dice.pick("¦¦-w¦-s,¦-s ''"),
            dice.several(3, " ", |dice| dice.pick("1¦3¦10¦-2¦02¦+4"))
        ),
        _ => {
            let options = dice.pick(r"¦¦-r¦-n1¦-n2¦-L1¦-l¦-I@¦-i¦-0¦-d'\n'¦-d:");
            format!(
                "xargs {options} {}",
                dice.pick("¦echo @ {}¦printf '[%s]' @¦false")
            )
        }
    });
}
