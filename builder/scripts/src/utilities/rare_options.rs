//! Options of the utilities that few scripts use.

use crate::Invocation;

/// Each line has commands, and then options with the letter that stands for each. As in getopt(3),
/// one colon marks a value and two an optional one. The letter `_` has no effect.
const OPTIONS: &str = "\
comm = --nocheck-order=_
cp install ln mv = -b=b -S=S: --backup=b:: --suffix=S:
cp install mv = --context=_::
date = --rfc-3339=3:
diff = -i=i --ignore-case=i --ignore-all-space=w --ignore-blank-lines=B --ignore-space-change=b
egrep fgrep grep = -Z=Z --null=Z --include=+: --exclude=-: --exclude-dir=/: --perl-regexp=P
egrep fgrep grep = --dereference-recursive=R --colour=1:: --line-buffered=_ --binary=_
gunzip gzip = --suffix=S: --to-stdout=c --verbose=v
head tail = --silent=q
ln = --logical=L --physical=P
ls = --dereference=L --human-readable=h --literal=N --numeric-uid-gid=n
readlink = --silent=s --verbose=v
realpath = --logical=L --physical=P
run-parts = --regex=R: --reverse=r
sed = --follow-symlinks=F --line-length=l: --sandbox=_ --zero-terminated=z
sort = -h=h --human-numeric-sort=h --buffer-size=_: --parallel=_: --temporary-directory=_:
tee = --ignore-interrupts=_ --output-error=_::
uname = --processor=p
xargs = --arg-file=a: --exit=x";

/// Returns the letter and the number of colons for an option with its dashes, which cannot be abbreviated.
pub(super) fn find_option(call: &Invocation<'_>, option: &str) -> Option<(char, usize)> {
    let lines = OPTIONS.lines().filter_map(|line| line.split_once(" = "));
    let mut meaning = lines
        .filter(|(commands, _)| commands.split(' ').any(|it| it == call.name))
        .flat_map(|(_, options)| options.split(' '))
        .find_map(|entry| entry.strip_prefix(option)?.strip_prefix('='))?
        .chars();
    Some((meaning.next()?, meaning.count()))
}
