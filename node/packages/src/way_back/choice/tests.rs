use super::*;
use crate::manager::Package;

/// A machine after a patch from version 1.0.1 to 1.0.2, unless a row says otherwise.
#[derive(Default)]
struct Machine {
    patch: KeptInstallation,
    installed: Installed,
    /// The new version of the first package needs that of the second.
    needs: Vec<(&'static str, &'static str)>,
    lost_copies: Vec<&'static str>,
    is_automatic: bool,
    breakage: Breakage,
    running_units: Vec<String>,
    /// With any, a group asks.
    own_sources: BTreeSet<&'static str>,
}

impl Machine {
    /// Each word is `NAME` or `NAME/SOURCE`.
    fn patched(packages: &str) -> Self {
        let breakage = Breakage { units: ["shop.service".to_owned()].into(), ..Breakage::default() };
        let mut machine = Self { breakage, ..Self::default() };
        for word in packages.split(' ') {
            let (name, source) = word.split_once('/').unwrap_or((word, word));
            let version = "1.0.2".to_owned();
            let change = Change { name: name.to_owned(), from: Some("1.0.1".to_owned()), to: Some(version.clone()) };
            let package = Package {
                version,
                architecture: String::new(),
                source: source.into(),
                is_complete: true,
                is_held: false,
            };
            machine.patch.changes.push(change);
            machine.installed.0.insert(name.to_owned(), package);
        }
        machine
    }

    fn change(&mut self, name: &str) -> &mut Change {
        self.patch.changes.iter_mut().find(|change| change.name == name).unwrap()
    }

    fn package(&mut self, name: &str) -> &mut Package {
        self.installed.0.get_mut(name).unwrap()
    }

    fn plan(&self, choose: impl Fn(&Choice<'_>) -> Result<BTreeSet<String>>) -> String {
        let solve = |request: &Request| {
            let goes = |name: &str| {
                request.remove.iter().any(|it| it == name) || request.install.contains(&Pin::new(name, "1.0.1"))
            };
            let unmet = self.needs.iter().find(|(user, needed)| goes(needed) && !goes(user));
            unmet.map_or(Ok(Vec::new()), |(user, _)| Err(Error::Failed(format!("{user} needs it"))))
        };
        let copies = self.patch.changes.iter().filter_map(Change::old_pin);
        let incomplete = self.installed.0.iter().filter(|(_, package)| !package.is_complete);
        let choice = Choice {
            kept: &self.patch,
            installed: &self.installed,
            one_way: OneWay::on(&self.installed).unwrap(),
            adopted: &[],
            asker: match self.is_automatic {
                true => Asker::Schedule { breakage: &self.breakage, running_units: &self.running_units },
                false if self.own_sources.is_empty() => Asker::Person,
                false => Asker::Group { own_sources: &self.own_sources },
            },
            obtainable: &copies.filter(|pin| !self.lost_copies.contains(&pin.name.as_str())).collect(),
            unfinished: incomplete.map(|(name, package)| Pin::new(name, &package.version)).collect(),
            solve: &solve,
        };
        match choose(&choice).and_then(|withdrawn| choice.select(&withdrawn)) {
            Ok(Selection { changes, left_out, .. }) => {
                let left_out = left_out.iter().map(|package| format!("; {}: {}", package.name, package.reason));
                listed(BTreeSet::from_iter(changes.iter().map(Change::to_string))) + &String::from_iter(left_out)
            }
            Err(error) => error.to_string(),
        }
    }

    fn all(&self) -> String {
        self.plan(|choice| Ok(choice.all()))
    }

    fn only(&self, name: &str) -> String {
        self.plan(|choice| Ok(choice.with_siblings(&[name.to_owned()].into())))
    }

    fn by_evidence(&self, is_first_try: bool) -> String {
        self.plan(|choice| choice.by_evidence(&self.breakage, is_first_try))
    }
}

#[test]
fn packages_of_the_table_stay_with_their_sources() {
    let machine = Machine::patched("app libc6/glibc locales/glibc linux-image-amd64 apt libapt-pkg7/apt");
    assert_eq!(
        machine.all(),
        "app=1.0.1; libc6: part of libc; locales: part of libc; linux-image-amd64: part of a kernel or its modules; \
         apt: part of the package manager; libapt-pkg7: part of the package manager"
    );
}

#[test]
fn package_that_somebody_has_changed_stays_and_holds_up_what_it_needs() {
    let mut machine = Machine::patched("app held lib other tool");
    machine.package("app").version = "1.0.3".to_owned();
    machine.package("held").is_held = true;
    machine.package("tool").version = "1.0.1".to_owned();
    machine.needs = vec![("app", "lib")];
    assert_eq!(
        machine.all(),
        "other=1.0.1; app: changed since: now 1.0.3; held: changed since: held at 1.0.2; lib: blocked: app needs it; \
         tool: back already"
    );
}

#[test]
fn missing_copy_keeps_its_whole_source() {
    let machine = Machine { lost_copies: vec!["lib-data"], ..Machine::patched("app lib lib-data/lib") };
    assert_eq!(machine.all(), "app=1.0.1; lib: without a copy; lib-data: without a copy");
}

#[test]
fn only_the_packages_that_need_a_named_one_follow_it() {
    let mut machine = Machine::patched("a b c lib new plugin user z");
    machine.change("new").from = None;
    machine.needs = vec![("user", "lib"), ("plugin", "user"), ("lib", "new")];
    assert_eq!(machine.only("lib"), "lib=1.0.1 no new plugin=1.0.1 user=1.0.1");
    assert_eq!(machine.only("a"), "a=1.0.1");
}

#[test]
fn failed_script_takes_its_source_back_and_the_rest_is_finished() {
    let mut machine = Machine { is_automatic: true, ..Machine::patched("app app-data/app other waiting") };
    machine.patch.blamed = ["app".to_owned(), "app-data".to_owned()].into();
    machine.package("app").is_complete = false;
    machine.package("waiting").is_complete = false;
    assert_eq!(machine.by_evidence(true), "app-data=1.0.1 app=1.0.1 waiting=1.0.2");
    assert_eq!(machine.by_evidence(false), "app-data=1.0.1 app=1.0.1 other=1.0.1 waiting=1.0.1");
    machine.lost_copies = vec!["app"];
    assert_eq!(machine.by_evidence(true), "the script of app has failed, but it is without a copy");
}

#[test]
fn broken_service_names_what_it_uses_and_without_evidence_all_goes_back() {
    let mut machine = Machine { is_automatic: true, ..Machine::patched("lib other") };
    assert_eq!(machine.by_evidence(true), "lib=1.0.1 other=1.0.1");
    machine.patch.usage =
        serde_json::from_str(r#"{"by_unit": {"shop.service": ["lib"], "x.service": ["other"]}}"#).unwrap();
    assert_eq!(machine.by_evidence(true), "lib=1.0.1");
    machine.package("lib").version = "1.0.1".to_owned();
    assert_eq!(machine.by_evidence(false), "other=1.0.1; lib: back already");
    machine.package("other").version = "1.0.1".to_owned();
    assert_eq!(
        machine.by_evidence(false),
        "no further package of the patch can go back: lib is back already; other is back already"
    );
}

#[test]
fn schedule_keeps_a_database_and_another_series_and_a_person_does_not() {
    let mut machine = Machine::patched("app server tools/server wiki");
    machine.change("wiki").from = Some("0.9.4".to_owned());
    machine.patch.usage = serde_json::from_str(r#"{"of_databases": ["server"]}"#).unwrap();
    assert_eq!(machine.all(), "app=1.0.1 server=1.0.1 tools=1.0.1 wiki=0.9.4");
    machine.is_automatic = true;
    assert_eq!(
        machine.by_evidence(true),
        "app=1.0.1; server: part of a database; tools: part of a database; wiki: of another series"
    );
}

#[test]
fn successor_stays_unless_the_package_that_it_has_replaced_comes_back() {
    let mut machine = Machine::patched("app old new");
    (machine.change("old").to, machine.change("new").from) = (None, None);
    machine.installed.0.remove("old");
    assert_eq!(machine.only("app"), "app=1.0.1");
    assert!(machine.all().contains("old=1.0.1") && machine.all().contains("new"), "{}", machine.all());
}

/// `shop` is broken, and `queue` and `proxy` run. Each has a package with its name.
fn machine_with_services() -> Machine {
    let mut machine = Machine { is_automatic: true, ..Machine::patched("lib proxy queue shop") };
    let own = r#"{"shop.service": ["shop"], "queue.service": ["queue"], "proxy.service": ["proxy"]}"#;
    machine.patch.usage = serde_json::from_str(&format!(r#"{{"by_unit": {own}, "of_services": {own}}}"#)).unwrap();
    machine.running_units = vec!["proxy.service".to_owned(), "queue.service".to_owned()];
    machine
}

#[test]
fn schedule_keeps_a_running_service_unless_its_script_has_failed() {
    let mut machine = machine_with_services();
    machine.breakage.proxies = ["proxy.service".to_owned()].into();
    assert_eq!(machine.by_evidence(true), "shop=1.0.1");
    assert_eq!(
        machine.by_evidence(false),
        "lib=1.0.1 shop=1.0.1; proxy: part of proxy.service, which runs; queue: part of queue.service, which runs"
    );
    machine.patch.blamed = ["queue".to_owned()].into();
    assert_eq!(machine.by_evidence(true), "queue=1.0.1");
}

#[test]
fn broken_site_takes_running_services_back_if_all_units_run() {
    let mut machine = machine_with_services();
    machine.breakage = Breakage { proxies: ["proxy.service".to_owned()].into(), ..Breakage::default() };
    assert_eq!(machine.by_evidence(true), "proxy=1.0.1");
    assert_eq!(machine.by_evidence(false), "lib=1.0.1 proxy=1.0.1 queue=1.0.1 shop=1.0.1");
}

#[test]
fn nothing_goes_back_if_the_broken_service_cannot() {
    let mut machine = Machine { lost_copies: vec!["shop"], ..machine_with_services() };
    let refusal = "nothing goes back, because shop.service is broken, and its package shop is";
    for is_first_try in [true, false] {
        assert_eq!(machine.by_evidence(is_first_try), format!("{refusal} without a copy"));
    }
    (machine.lost_copies, machine.needs) = (Vec::new(), vec![("queue", "shop")]);
    assert_eq!(machine.by_evidence(true), format!("{refusal} blocked: queue needs it"));
}

#[test]
fn group_takes_its_own_database_back_but_no_libc_and_no_other_database() {
    let mut machine = Machine { own_sources: ["app"].into(), ..Machine::patched("app lib libc6/glibc mysql-server") };
    machine.change("lib").from = Some("0.9".to_owned());
    machine.package("app").is_held = true;
    assert_eq!(machine.all(), "app=1.0.1 lib=0.9; libc6: part of libc; mysql-server: part of a database");
    machine.own_sources = ["app", "mysql-server"].into();
    assert_eq!(machine.all(), "app=1.0.1 lib=0.9 mysql-server=1.0.1; libc6: part of libc");
}
