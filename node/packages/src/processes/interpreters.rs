//! Knows the distributions' interpreters, and where their packages put modules.
//!
//! It decides from paths alone. Running an interpreter, or reading a process's code or environment, would let any user
//! steer what root does.

use super::without_usr;

/// An interpreter that a process has mapped, as its program or as a library.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Interpreter {
    /// With its version, such as `3.11`.
    Python(String),
    Perl,
    Ruby,
    Node,
    Php,
    Java,
}

impl Interpreter {
    /// The one in this mapped file. An interpreter outside the system's folders has modules of its own.
    pub fn in_file(path: &str) -> Option<Self> {
        let name = path.rsplit('/').next().filter(|_| super::is_in_system_folder(path))?;
        let name = name.strip_prefix("lib").or(name.strip_prefix("platform-")).unwrap_or(name);
        let (stem, rest) = name.split_at(name.find(|it: char| !it.is_ascii_alphabetic()).unwrap_or(name.len()));
        let version = rest.split(|it: char| !it.is_ascii_digit() && it != '.').next()?.trim_end_matches('.');
        Some(match stem {
            "python" => Self::Python(version.to_owned()),
            "perl" => Self::Perl,
            "ruby" => Self::Ruby,
            "node" | "nodejs" => Self::Node,
            "php" => Self::Php,
            "jvm" => Self::Java,
            _ => return None,
        })
    }

    /// Whether it can load this file of a package.
    pub fn loads(&self, file: &str) -> bool {
        let Some(path) = ["/lib/", "/lib64/", "/share/"].iter().find_map(|it| without_usr(file).strip_prefix(it))
        else {
            return false;
        };
        let mut folders = path.split('/').skip_while(|folder| folder.contains("-linux-"));
        let (Some(folder), Some(name)) = (folders.next(), folders.last()) else { return false };
        let (is_own_folder, extensions): (bool, &[&str]) = match self {
            Self::Python(version) => {
                let of_folder = folder.strip_prefix("python").filter(|it| !it.is_empty());
                (of_folder.is_some_and(|it| it == version || version.split('.').next() == Some(it)), &["py", "so"])
            }
            Self::Perl => (matches!(folder, "perl" | "perl5" | "perl-base"), &["pm", "pl", "so"]),
            Self::Ruby => (matches!(folder, "ruby" | "gems" | "rubygems-integration"), &["rb", "so"]),
            Self::Node => (matches!(folder, "nodejs" | "node_modules"), &["js", "cjs", "mjs", "node"]),
            Self::Php => (matches!(folder, "php" | "pear"), &["php"]),
            Self::Java => (folder == "java", &["jar"]),
        };
        is_own_folder && name.rsplit_once('.').is_some_and(|(_, extension)| extensions.contains(&extension))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interpreter_loads_only_the_modules_of_its_own_language_and_version() {
        for (mapped, file, expected) in [
            ("/usr/bin/python3.11", "/usr/lib/python3/dist-packages/django/urls.py", true),
            ("/usr/lib64/libpython3.9.so.1.0", "/usr/lib64/python3.9/site-packages/a.so", true),
            ("/usr/libexec/platform-python3.6", "/usr/lib/python3.6/site-packages/a.py", true),
            ("/usr/bin/python3.11", "/usr/lib/python3.9/site-packages/a.py", false),
            ("/usr/bin/python3.11", "/usr/lib/python3/dist-packages", false),
            ("/usr/bin/python3.11", "/usr/share/doc/python3/example.py", false),
            ("/usr/bin/python3.11", "/usr/share/perl5/A.pm", false),
            ("/opt/app/bin/python3.11", "/usr/lib/python3/dist-packages/a.py", false),
            ("/usr/bin/perl", "/usr/lib/x86_64-linux-gnu/perl5/5.36/A.pm", true),
            ("/usr/lib/x86_64-linux-gnu/libruby-3.1.so.3.1.2", "/usr/lib/ruby/vendor_ruby/a.rb", true),
            ("/usr/lib/x86_64-linux-gnu/libnode.so.108", "/usr/share/nodejs/a/index.js", true),
            ("/usr/sbin/php-fpm8.2", "/usr/share/php/A.php", true),
            ("/usr/lib/jvm/java-17/lib/server/libjvm.so", "/usr/share/java/log4j.jar", true),
            ("/usr/bin/prometheus-node-exporter", "/usr/share/nodejs/a/index.js", false),
        ] {
            assert_eq!(Interpreter::in_file(mapped).is_some_and(|it| it.loads(file)), expected, "{mapped} {file}");
        }
    }
}
