# awk.
#### fields
printf 'a b c\nd e f\n' >f; awk '{print $2}' f; awk '{print $1, $3}' f; awk '{print $NF, NF}' f; awk -F: '{print $1}' <<E
x:y
:z
E
#### patterns
printf 'a 1\nb 2\nc 3\n' >f; awk '/b/' f; awk '$2 > 1' f; awk '$1 == "a" {print "got"}' f; awk 'NR==2' f; awk '/a/,/b/' f; awk 'END{print NR}' f; awk 'BEGIN{print "start"} {n+=$2} END{print n}' f; awk '!/b/' f; awk '$1 ~ /^[ab]$/ && $2 != 2' f; awk 'NR>1{print; exit}' f
#### variables
awk -v x=5 'BEGIN{print x+1}'; awk -v s='a b' 'BEGIN{print s}'; echo 1 | awk '{print v}' v=3; awk 'BEGIN{OFS="-"; print "a","b"}'; echo 'a b' | awk '{OFS=":"; $1=$1; print}'; echo 'a b c' | awk '{$2="X"; print; print NF}'; echo a:b | awk 'BEGIN{FS=":"}{print $2}'
#### expressions
awk 'BEGIN{print 1+2*3, 7%3, 2^3, -2, 1/4, 10/3; print 1==1.0, "a"<"b", 2<10, "2"<"10"; print !0, !1, 1&&0, 1||0; print 1 " " 2; x=5; x+=2; print x++, ++x, x--; print x?"y":"n"; print 1e6, 1000000, 0.1, 100000000}'
#### control
awk 'BEGIN{for(i=0;i<3;i++)print i; while(i>0)i--; print i; do{i++}while(i<5); print i; if(i==5)print "five"; else print "no"; for(;;){if(i>7)break; i++; if(i==7)continue; print "l" i}}'
#### arrays
printf 'a\nb\na\n' | awk '{c[$1]++} END{print c["a"], c["b"]; print ("a" in c), ("z" in c); delete c["a"]; print length(c); for(k in c) print k}'; awk 'BEGIN{a[1,2]=3; if((1,2) in a) print "yes"; n=split("x:y:z",p,":"); print n, p[1], p[3]; n=split("  a b ",q); print n, q[1]}'
#### functions of texts
awk 'BEGIN{print length("abc"), substr("abcdef",2,3), substr("abc",2), index("abc","c"), toupper("aB"), tolower("aB"); s="aXbX"; gsub(/X/,"[&]",s); print s; sub(/a/,"\\&",s); print s; print match("foobar",/o+/), RSTART, RLENGTH; print match("x",/y/), RSTART, RLENGTH; print sprintf("%03d|%-5s|%5s|%x|%c|%.2f|%%",7,"ab","cd",255,"z",3.14159)}'
#### own functions
awk 'function f(a,b){return a+b} function g(arr,  i){arr["k"]=i; return} BEGIN{print f(1,2); g(x,1); print length(x); print r(3)} function r(n){return n<=1?1:n*r(n-1)}'
#### printf
awk 'BEGIN{printf "%s %d\n","a",3.9; printf("%s\n","p"); printf "no newline"}'; echo; awk 'BEGIN{print "a" > "out"; print "b" > "out"; print "c" >> "out2"}'; cat out out2
#### exit and next
printf '1\n2\n3\n' | awk '$1==2{next}{print}'; awk 'BEGIN{exit 3}'; echo $?; awk 'BEGIN{exit 1} END{print "end"}'; echo $?; echo x | awk '{exit 4} END{print "end"}'; echo $?
#### records
printf 'a\nb\n\nc\n' | awk 'BEGIN{RS=""}{print NR": "$1}'; printf 'a;b;c' | awk 'BEGIN{RS=";"}{print NR $0}'; printf 'l1\nl2\n' | awk '{getline; print}'; printf 'x y\n' | awk '{getline z; print z "|" $1}'
#### expressions as separators
echo 'a1b22c' | awk -F'[0-9]+' '{print $1 $2 $3}'; echo 'a, b,c' | awk -F', *' '{print $2 "|" $3}'; printf 'a\tb c\n' | awk -F'\t' '{print $2}'; echo 'a|b' | awk -F'|' '{print $2}'
#### as scripts use it
printf 'root:x:0:0::/root:/bin/sh\nu:x:1000:1000::/home/u:/bin/sh\n' >p; awk -F: '$3 >= 1000 {print $1}' p; awk -F: '($3 == 0) { print $6 }' p; awk -F: -v u=u '$1==u {print $3; found=1} END {exit !found}' p; echo $?; printf '# c\nk = v\n\n' | awk '!/^#/ && NF {print $3}'; printf 'a\nb\na\n' | awk '!seen[$0]++'; echo '3 4' | awk '{s=0; for(i=1;i<=NF;i++) s+=$i; print s}'; awk 'BEGIN { printf "%d\n", "0x" == 0 }'
#### program in a file
printf '# comment\nBEGIN {\n  x = 1 ;\n  if (x)\n    print "one"\n  else\n    print "two"\n}\n' >a; awk -f a
#### exported variables, and hexadecimal escapes
export name='a\nb' count=10; own=1
awk 'BEGIN { print "\x27" ENVIRON["name"] "\x27", (ENVIRON["count"] > 9), ("own" in ENVIRON) }'
