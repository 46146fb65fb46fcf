//! Commands for the cluster: a word and the number of a member. On a terminal, the first letter of
//! the word is a key.

/// A command. Members are numbered from 0 here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Command {
    /// Kills the process.
    Kill(usize),
    /// Pauses the process.
    Pause(usize),
    /// Cuts the member off from the others.
    Cut(usize),
    /// Undoes the other commands, or else restarts the process.
    Restart(usize),
    /// Stops all members and the program.
    Quit,
}

/// The words of the commands, for help.
pub(crate) const WORDS: [&str; 5] = ["kill", "pause", "cut", "restart", "quit"];

impl Command {
    /// Parses a line such as `kill 2`.
    ///
    /// # Errors
    /// With the list of commands.
    pub(crate) fn parse(line: &str, members: usize) -> Result<Command, String> {
        let mut words = line.split_whitespace();
        let (word, number) = (words.next().unwrap_or_default(), words.next());
        let at = number.and_then(|number| number.trim_start_matches('m').parse().ok());
        let at = at.filter(|at| (1..=members).contains(at));
        WORDS
            .iter()
            .find(|known| **known == word)
            .and_then(|word| Command::new(word.as_bytes()[0], at.map(|at: usize| at - 1)))
            .filter(|_| words.next().is_none())
            .ok_or_else(|| {
                format!("{line:?} is not a command: use kill, pause, cut or restart with a member from 1 to {members}, or quit")
            })
    }

    /// The command with this first letter; `None` if it needs a member and there is none.
    pub(crate) fn new(letter: u8, at: Option<usize>) -> Option<Command> {
        match letter {
            b'k' => at.map(Command::Kill),
            b'p' => at.map(Command::Pause),
            b'c' => at.map(Command::Cut),
            b'r' => at.map(Command::Restart),
            b'q' => Some(Command::Quit),
            _ => None,
        }
    }
}

/// Parses keys on a terminal: a letter, then the number of a member.
#[derive(Debug, Default)]
pub(crate) struct Keys {
    letter: Option<u8>,
}

impl Keys {
    /// Handles a key, and returns the command that it completes.
    pub(crate) fn press(&mut self, key: u8, members: usize) -> Option<Command> {
        let digit = (key as char).to_digit(10).map(|digit| digit as usize);
        let at = digit.filter(|at| (1..=members).contains(at));
        match (self.letter.take(), at) {
            (Some(letter), Some(at)) => Command::new(letter, Some(at - 1)),
            _ => {
                let key = key.to_ascii_lowercase();
                self.letter = Command::new(key, Some(0)).map(|_| key);
                Command::new(key, None)
            }
        }
    }

    /// The command that still needs a member.
    pub(crate) fn waiting(&self) -> Option<&'static str> {
        let letter = self.letter?;
        WORDS.into_iter().find(|word| word.as_bytes()[0] == letter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_name_an_existing_member() {
        assert_eq!(Command::parse("kill 1", 3), Ok(Command::Kill(0)));
        assert_eq!(Command::parse(" restart  m3 ", 3), Ok(Command::Restart(2)));
        assert_eq!(Command::parse("quit", 3), Ok(Command::Quit));
        for bad in ["kill", "kill 0", "kill 4", "kill 1 2", "k 1", "", "stop 1"] {
            let error = Command::parse(bad, 3).unwrap_err();
            assert!(error.contains("from 1 to 3"), "{error}");
        }
    }

    #[test]
    fn keys_are_a_letter_and_a_digit() {
        let mut keys = Keys::default();
        assert_eq!(keys.press(b'p', 3), None);
        assert_eq!(keys.waiting(), Some("pause"));
        assert_eq!(keys.press(b'2', 3), Some(Command::Pause(1)));
        assert_eq!(keys.waiting(), None);
        // An unknown member or another letter starts over.
        for key in *b"k91cr" {
            assert_eq!(keys.press(key, 3), None);
        }
        assert_eq!(keys.press(b'1', 3), Some(Command::Restart(0)));
        assert_eq!(keys.press(b'q', 3), Some(Command::Quit));
    }
}
