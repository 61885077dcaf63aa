use super::*;
use std::cell::RefCell;
use std::process::Command;

const PASSWORD: &str = "s3cr3t";
const SETTINGS: RenderSettings<'_> = RenderSettings { cluster: "home" };

fn make_item(text: &str) -> TemplateItem<&'static str> {
    let node = |name: &str| {
        TemplateItem::map([
            ("name", TemplateItem::text(name)),
            ("gateway", TemplateItem::Absent),
        ])
    };
    let vars = [
        ("port", TemplateItem::value(5432)),
        ("on", TemplateItem::value(true)),
        ("text", TemplateItem::text(text)),
    ];
    let secrets = ["db-admin", "unused"].map(|name| (name, TemplateItem::Secret(name)));
    TemplateItem::map([
        ("node", node("a")),
        ("nodes", TemplateItem::List(vec![node("a"), node("b")])),
        (
            "vars",
            TemplateItem::OpenMap(vars.map(|(name, item)| (name.to_owned(), item)).into()),
        ),
        ("secret", TemplateItem::map(secrets)),
        ("etcd", TemplateItem::Refused("no etcd".to_owned())),
    ])
}

fn render_masked(source: &str) -> Result<RenderedTemplate, ComposeNodeError> {
    render("t.j2", source.as_bytes(), &make_item(""), SETTINGS, None)
}

/// Returns the underlined text, the message and the hint.
fn expect_failure(
    source: &str,
    result: Result<RenderedTemplate, ComposeNodeError>,
) -> (&str, String) {
    let Err(ComposeNodeError::Render(errors)) = result else {
        panic!("{source}: {result:?}");
    };
    let error = &errors.mistakes()[0];
    let text = format!("{}; {}", error.message, error.help.as_ref().unwrap());
    (&source[error.span.clone()], text)
}

#[test]
fn renders_jinja() {
    for (source, expected) in [
        (
            "a:\n  {% for n in nodes %}\n  - {{ n.name }}\n  {% endfor %}\n",
            "a:\n  - a\n  - b\n",
        ),
        ("{{ nodes | map(attribute='name') | join(',') }}", "a,b"),
        (
            "{{ vars.on }} {{ vars.nope | default(1) }} {{ node.gateway is defined }}",
            "true 1 false",
        ),
        ("{{ 'x' if not vars.on }}{{ vars.get('nope', 2) }}", "2"),
        (
            "{% for k, v in node.items() %}{{ k }}={{ v.upper() }}{% endfor %}",
            "name=A",
        ),
        (
            "{% if false %}{% set x = 1 %}{% endif %}{{ x is defined }}",
            "false",
        ),
        (
            "{% macro m(n) %}{{ n }}{{ m(n - 1) if n }}{% endmacro %}{{ m(2) }}",
            "210",
        ),
        (
            "{% set ns = namespace(n=0) %}{% for i in range(3) %}{% set ns.n = ns.n + i %}{% endfor %}{{ ns.n }}",
            "3",
        ),
        ("{{ nodes | to_json }}", r#"[{"name": "a"}, {"name": "b"}]"#),
        (
            "{{ 2 ** 3 + -1 * 1e+1 }}{%+ if 1 +%}{{ 'a+\\'~' ~ ({'b': {'c': 1}}.b.c+1) }}{% endif %}",
            "-2.0a+'~2",
        ),
        (
            "a+b {# ' #}{% raw %}{{ a+b }}{% endraw %}{{ range(*[2]) | list + [3] }}",
            "a+b {{ a+b }}[0, 1, 3]",
        ),
        ("{{ [1] | tojson(indent=1) }}", "[\n 1\n]"),
        ("{{ 'no\u{85}' | to_yaml }}", r#""no\u0085""#),
        ("{{ 'ä' | b64encode }} {{ 'w6Q=' | b64decode }}", "w6Q= ä"),
        (
            "{{ 'fd00::1' | with_port(1) }} {{ 'a' | with_port(1) }}",
            "[fd00::1]:1 a:1",
        ),
        (
            "{{ '10.244.0.0/16' | ipsubnet(24, 255) }}",
            "10.244.255.0/24",
        ),
        (
            "{{ 'fd00::/48' | ipsubnet(64, 2) | nthhost(10) }}",
            "fd00:0:0:2::a",
        ),
    ] {
        let rendered = render_masked(source).unwrap();
        assert_eq!((&*rendered.text, rendered.uses_secrets), (expected, false));
    }
}

#[test]
fn shell_reads_quoted_text_unchanged() {
    for text in ["", "a b", "it's $HOME `id` \"\\\n*", "-n"] {
        let script = render(
            "t",
            b"printf '<%s>' {{ vars.text | quote }}",
            &make_item(text),
            SETTINGS,
            None,
        );
        let output = Command::new("sh")
            .args(["-c", &script.unwrap().text])
            .output();
        assert_eq!(output.unwrap().stdout, format!("<{text}>").as_bytes());
    }
}

#[test]
fn underlines_errors() {
    for (source, underlined, expected) in [
        ("nmae: {{ node.nmae }}", "nmae", "did you mean `node.name`?"),
        ("{{ vars.prot + 1 }}", "prot", "did you mean `vars.port`?"),
        ("{% if vars.nope %}{% endif %}", "nope", "set it in [vars]"),
        (
            "{{ vars.nope | to_json }}",
            "nope",
            "unknown name `vars.nope`",
        ),
        (
            "{{ [1, vars.nope] | join }}",
            "nope",
            "unknown name `vars.nope`",
        ),
        ("{{ {'a': vars.nope} }}", "nope", "unknown name `vars.nope`"),
        ("{{ port | default(1) }}", "port", "write `vars.port`"),
        (
            "{{ nodes | map(attribute='nmae') | join }}",
            "nmae",
            "unknown name",
        ),
        (
            "\n{{ nodes | selectattr('nmae') | length }}",
            "nmae",
            "unknown name",
        ),
        ("{{ vars.tls.port }}", "tls", "unknown name `vars.tls`"),
        (
            "{{ [vars] | selectattr('prot', 'eq', 1) }}",
            "prot",
            "did you mean `vars.port`?",
        ),
        (
            "#jinja2: trim_blocks: True\n  {% if 1 < 2 %}\n{{ 'ä\\/' ~ 1 | qoute }}{% endif %}",
            "qoute",
            "did you mean",
        ),
        ("#jinja2: a: 1\n", "#jinja2: a: 1", "unsupported option"),
        (
            "{{ secret.unused | password_hash('md5') }}",
            "password_hash('md5')",
            "sha512, sha256 or bcrypt",
        ),
        ("{{ node.gateway }}", "gateway", "has no value here"),
        (
            "{{ secret.db_admn }}",
            "db_admn",
            "did you mean `secret.db_admin`?",
        ),
        ("{{ etcd.endpoints }}", "etcd", "no etcd"),
        (
            "{{ lookup('env', 'HOME') }}",
            "lookup",
            "unknown name `lookup`",
        ),
        ("{{ debug() }}", "debug", "unknown name `debug`"),
        (
            "{{ 1 + vars.port * 2 }}{{ 1 | qoute }}",
            "qoute",
            "did you mean `quote`?",
        ),
        ("ä\n{% endfor %}", "endfor", "syntax error"),
        (
            "{{ '10.0.0.0/24' | ipsubnet(25, 2) }}",
            "ipsubnet(25, 2)",
            "has no /25 subnet",
        ),
    ] {
        let (found, text) = expect_failure(source, render_masked(source));
        assert!(
            found == underlined && text.contains(expected),
            "{source}: {found}: {text}"
        );
    }
}

#[test]
fn limits_work_and_output() {
    for (source, expected) in [
        (
            "{% for a in range(99999) %}{% for b in range(99999) %}{% endfor %}{% endfor %}",
            "the evaluation limit",
        ),
        (
            "{% for a in range(99999) %}{{ 'x' * 9999 }}{% endfor %}",
            "larger than 16 MiB",
        ),
        ("{{ ([1] * 99999999) | list }}", "the evaluation limit"),
        (
            "{% for a in (1,) * 99999999 %}{% endfor %}",
            "the evaluation limit",
        ),
        ("{{ ([1] * 999999999999) | list }}", "is too large"),
        (
            "{% set ns = namespace(s='x') %}{% for a in range(60) %}{% set ns.s = ns.s ~ ns.s %}{% endfor %}",
            "the evaluation limit",
        ),
        (
            "{{ ('a' * 9999) | regex_replace('a', 'b' * 9999) }}",
            "the evaluation limit",
        ),
        ("{{ 'a' | indent(999999999999) }}", "the evaluation limit"),
        (
            "{{ ('a' * 999999) | replace('a', 'b' * 999999) }}",
            "the evaluation limit",
        ),
        (
            "{% set ns = namespace() %}{% set ns.a = ns %}{{ ns }}",
            "the evaluation limit",
        ),
        (
            "{% macro m() %}{{ m() }}{% endmacro %}{{ m() }}",
            "recursion limit",
        ),
        ("{% include '/etc/passwd' %}", "cannot read other files"),
    ] {
        let (_, text) = expect_failure(source, render_masked(source));
        assert!(text.contains(expected), "{source}: {text}");
    }
}

#[test]
fn tuples_are_lists() {
    for condition in [
        "[1] + (2, 3) * 2 == [1, 2, 3, 2, 3]",
        "[(1, (2,))] == [[1, [2]]]",
        "(1 + 1, 3) == [2, 3]",
        "['a', 1] in {'a': 1}.items()",
        "{'a': 1} | dictsort == [['a', 1]]",
        "[1] | zip([2]) | first + [3] == [1, 2, 3]",
    ] {
        let rendered = render_masked(&format!("{{{{ {condition} }}}}")).unwrap();
        assert_eq!(rendered.text, "true", "{condition}");
    }
}

#[test]
fn derives_only_the_secrets_that_are_read() {
    let source = "{{ secret.db_admin }} {{ secret['db-admin'] | b64encode }}";
    let hidden = render_masked(source).unwrap();
    assert_eq!(
        hidden.text,
        "<hidden:secret.db-admin> <hidden:secret.db-admin>"
    );

    let derived = RefCell::new(Vec::new());
    let reveal = |name: &&'static str| {
        derived.borrow_mut().push(*name);
        Ok(Value::from(PASSWORD))
    };
    let real = render(
        "t",
        source.as_bytes(),
        &make_item(""),
        SETTINGS,
        Some(&reveal),
    )
    .unwrap();
    assert_eq!(real.text, "s3cr3t czNjcjN0");
    assert!(hidden.uses_secrets && real.uses_secrets);
    assert_eq!(*derived.borrow(), ["db-admin"]);
}

#[test]
fn errors_contain_no_secret() {
    let reveal = |_: &&'static str| Ok(Value::from(PASSWORD));
    for source in [
        "{{ secret.db_admin | nthhost(1) }}",
        "{{ node[secret.db_admin] }}",
        "{{ [1] | map(secret.db_admin) | list }}",
    ] {
        let error = render(
            "t",
            source.as_bytes(),
            &make_item(""),
            SETTINGS,
            Some(&reveal),
        )
        .unwrap_err();
        assert!(!format!("{error:?}").contains(PASSWORD), "{error:?}");
    }
}

#[test]
fn password_hash_is_masked_and_depends_only_on_the_password_and_the_cluster() {
    let source = "{{ secret.db_admin | password_hash(rounds=5000) }}";
    assert_eq!(
        render_masked(source).unwrap().text,
        "<hidden:secret.db-admin>"
    );
    let reveal = |_: &&'static str| Ok(Value::from(PASSWORD));
    let [home, work] = ["home", "work"].map(|cluster| {
        render(
            "t",
            source.as_bytes(),
            &make_item(""),
            RenderSettings { cluster },
            Some(&reveal),
        )
        .unwrap()
    });
    let openssl = Command::new("openssl")
        .args(["passwd", "-6", "-salt", "jJBMGIkTbIgQ04zY", PASSWORD])
        .output();
    assert_eq!(
        home.text,
        String::from_utf8(openssl.unwrap().stdout).unwrap().trim()
    );
    assert!(home.uses_secrets && home.text != work.text);
}

#[test]
fn masked_secret_can_be_compared_with_a_number() {
    render_masked("{{ secret.db_admin | int > 5 }} {{ secret.db_admin | int is odd }}").unwrap();
}
