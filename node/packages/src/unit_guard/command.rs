//! Reads the command line of `systemctl`.

/// Options whose value is the next argument.
const OPTIONS_WITH_VALUE: [&str; 6] = ["-s", "--signal", "--kill-who", "--kill-whom", "--job-mode", "--root"];

/// With these options, the command is not about the machine's running systemd.
const OTHER_MANAGERS: [&str; 3] = ["--user", "--global", "--root"];

/// A daemon takes these as a request to reload.
const RELOADING_SIGNALS: [&str; 6] = ["HUP", "USR1", "USR2", "1", "10", "12"];

/// What a command does to each unit that it names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verb {
    Start,
    Reload,
    /// It reloads a unit that can, and is a `Restart` otherwise.
    ReloadOrRestart,
    /// It reloads a unit that can, and is a `TryRestart` otherwise.
    TryReloadOrRestart,
    /// It also starts a unit that is down.
    Restart,
    /// It leaves a unit alone that is down.
    TryRestart,
    Stop,
}

/// A command that changes the state of units.
#[derive(Debug)]
pub(super) struct UnitCommand<'a> {
    pub verb: Verb,
    arguments: &'a [String],
    /// The places of the units among the arguments.
    places: Vec<usize>,
}

impl<'a> UnitCommand<'a> {
    /// `None` for any other command.
    pub fn parse(arguments: &'a [String]) -> Option<Self> {
        let is_value = |place: usize| place > 0 && OPTIONS_WITH_VALUE.contains(&arguments[place - 1].as_str());
        let mut words = (0..arguments.len()).filter(|place| !arguments[*place].starts_with('-') && !is_value(*place));
        let has = |option: &str| arguments.iter().any(|argument| argument.split('=').next() == Some(option));
        let verb = match arguments[words.next()?].as_str() {
            _ if OTHER_MANAGERS.into_iter().any(has) => return None,
            "start" => Verb::Start,
            "enable" if has("--now") => Verb::Start,
            "reload" => Verb::Reload,
            "restart" => Verb::Restart,
            "reload-or-restart" => Verb::ReloadOrRestart,
            "try-restart" | "condrestart" => Verb::TryRestart,
            "try-reload-or-restart" | "reload-or-try-restart" | "force-reload" => Verb::TryReloadOrRestart,
            // rpm's macros mark a unit, and restart all marked units at the end.
            "set-property" if arguments.iter().any(|argument| argument.contains("needs-restart")) => Verb::TryRestart,
            "kill" if RELOADING_SIGNALS.contains(&signal_in(arguments)) => Verb::Reload,
            "stop" | "kill" => Verb::Stop,
            "disable" | "mask" if has("--now") => Verb::Stop,
            _ => return None,
        };
        // A template is no unit that could run.
        let is_unit = |place: &usize| !arguments[*place].contains('=') && !arguments[*place].contains("@.");
        let places: Vec<usize> = words.filter(is_unit).collect();
        (!places.is_empty()).then_some(Self { verb, arguments, places })
    }

    /// The units and patterns, as the script has named them.
    pub fn units(&self) -> impl Iterator<Item = &'a String> {
        self.places.iter().map(|place| &self.arguments[*place])
    }

    /// The calls that do the same for only these units. The others are still enabled, disabled or masked.
    pub fn narrowed_to(&self, units: &[String]) -> Vec<Vec<String>> {
        let without_now: Vec<String> = self.arguments.iter().filter(|it| *it != "--now").cloned().collect();
        let others = (0..self.arguments.len()).filter(|place| !self.places.contains(place));
        let mut narrowed: Vec<String> = others.map(|place| self.arguments[place].clone()).collect();
        narrowed.splice(self.places[0]..self.places[0], units.iter().cloned());
        let first = (without_now.len() < self.arguments.len()).then_some(without_now);
        first.into_iter().chain((!units.is_empty()).then_some(narrowed)).collect()
    }
}

/// The signal of `systemctl kill`, without `SIG`.
fn signal_in(arguments: &[String]) -> &str {
    let mut pairs = arguments.iter().zip(arguments.iter().skip(1));
    let separate = pairs.find(|(option, _)| *option == "-s" || *option == "--signal").map(|(_, value)| value.as_str());
    let joined = || arguments.iter().find_map(|it| it.strip_prefix("--signal=").or(it.strip_prefix("-s")));
    separate.or_else(joined).unwrap_or("TERM").trim_start_matches("SIG")
}
