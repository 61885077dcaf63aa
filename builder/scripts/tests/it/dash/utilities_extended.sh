# Options that need the interpreter's extensions.
#### find -execdir runs in the directory of each file
mkdir -p d/e; touch d/a d/e/b
find d -type f -execdir sh -c 'echo "$(basename "$PWD") $1"; touch "$1.seen"' sh {} \; -name a | sort
find d/ -maxdepth 0 -execdir echo {} \;
find . -maxdepth 0 -execdir echo {} \;
#### find -execdir with a plus collects the files of a directory
mkdir -p d/e d/f; touch d/f/a d/f/b d/e/c
find d -type f -execdir sh -c 'echo $#' sh {} + | sort
find "$PWD/d/" ! -name a -execdir chmod g+w {} +
find d -execdir false {} +; echo $?
find d -execdir false {} \; ; echo $?
mkdir -p x/y/z; find x -depth -execdir rmdir {} +
#### chown --from
touch f; chown --from=54321 54322 f; echo $?; chown --from=:54321 54322 f; find . -uid 54322
#### grep with Perl's expressions
printf 'port = 80\nName: x1\n' >f
grep -oP 'port\s*=\s*\K\d+' f; grep -iP '^name(?=:)' f; grep -cxP 'port' f; grep -P -w 'x\d' f
#### xargs reads a file
echo a b >f; xargs -a f echo; xargs -a f -n 1 echo; xargs -a missing echo; echo $?
#### cp, mv, install and ln make backups
echo 1 >a; echo 2 >b; echo 3 >c; echo 4 >d; echo 5 >e; chmod 600 b
cp -b a b; cp --backup=numbered a c; cp -b b c; cp --backup=none b c; cp -S .old a d; cp -b a new
install --backup --suffix=.orig -m 640 c e; mv -b new a; mv -b missing a; install -b missing a
ln -sb a d; ln -s --backup=simple b d; cp -b missing e; echo $?
#### a recursive copy backs up files, and keeps directories
mkdir -p x/sub y/x/sub; echo new >x/sub/f; echo old >y/x/sub/f; cp -rb x y
#### cp --parents
mkdir -p a/b out; chmod 750 a; echo x >a/b/f; echo y >g; cp --parents a/b/f g out; cp --context g h
#### grep selects files
mkdir -p d/.git d/e; for f in d/a.conf d/b.txt d/.git/c.conf d/e/f.conf; do echo hit >$f; done
grep -rl --include='*.conf' hit d | sort; grep -rl --exclude='*.conf' hit d | sort
grep -r --exclude-dir=.git --include '*.conf' hit d | sort; grep --exclude='a.*' hit d/a.conf; echo $?
grep -lZ hit d/a.conf d/b.txt | xargs -0 echo; grep -L --null miss d/a.conf | tr '\0' '|'
grep --perl-regexp --line-buffered --colour=never -o 'h\w' d/a.conf
#### grep searches records that end in NUL
printf 'a=1\0container=x\0' >env
grep -qz '^container=' env; echo $?; grep -qz '^ontainer' env; echo $?; grep -cz = env
#### find ignores case, and looks at the targets of links
mkdir -p d/Sub; touch d/Sub/File.TXT d/g; ln -s g d/good; ln -s gone d/broken; ln -s Sub d/dir
find d -ipath '*sub/file*'; find d -iregex '.*\.txt'; find d -xtype l; find d -nowarn -xtype d | sort
find d -xtype f | sort
#### sort by size
printf '%s\n' 1G 900 2K 1.5M 10k 3 | sort -h; printf '%s\n' 2K 1M | sort --human-numeric-sort -r --buffer-size=1M
#### sed edits the target of a link
echo old >f; ln -s f l; ln -s f m; sed -i.bak --follow-symlinks s/old/new/ l; sed --sandbox -i s/new/own/ m
#### run-parts selects and reverses
mkdir d; touch d/a.conf d/b.conf d/c; run-parts --list --regex '\.conf$' d; run-parts --list --reverse --regex . d
#### diff ignores case and spaces
echo 'A  b' >a; echo 'a  B' >b; echo 'A b' >c
diff -qi a b; echo $?; diff -q a b; diff -q --ignore-space-change a c; echo $?; diff -q --ignore-case a c
#### date in RFC 3339
date -u -d @1700000000 --rfc-3339=seconds; date -u -d @1700000000 --rfc-3339 date
#### long names of short options
printf 'ab\nac\n' >f; ln -s f l
head --silent -n 1 f f; xargs --arg-file f echo; readlink --silent l
tee --ignore-interrupts g <f; comm --nocheck-order -12 f g; gzip --to-stdout f | gunzip --to-stdout
gzip --suffix .z g; gunzip --suffix=.z g.z; ls --literal; ln --physical f h
