//! How a word sounds: the primary code of Lawrence Philips's Double Metaphone, which is the only one that Redis indexes.

const CODE_LENGTH_MAX: usize = 4;
/// A code is complete long before this.
const WORD_LENGTH_MAX: usize = 64;
/// Shorter words are matched only by their spelling.
const WORD_LENGTH_MIN: usize = 3;

/// The sounds of the letters at one place, and how many letters they are.
type Sound = (&'static str, isize);

/// The code of a word, if it has one.
pub(crate) fn code(word: &[u8]) -> Option<Vec<u8>> {
    let letters = word.get(..word.len().min(WORD_LENGTH_MAX)).filter(|word| word.len() >= WORD_LENGTH_MIN)?;
    let mut word = Word { letters: letters.to_ascii_uppercase(), at: 0 };
    word.at = isize::from(word.begins("GN KN PN WR PS"));
    let mut code = Vec::new();
    while code.len() < CODE_LENGTH_MAX && word.left() > 0 {
        let (sound, length) = word.sound();
        code.extend_from_slice(sound.as_bytes());
        word.at += length;
    }
    code.truncate(CODE_LENGTH_MAX);
    (!code.is_empty()).then_some(code)
}

struct Word {
    letters: Vec<u8>,
    at: isize,
}

impl Word {
    fn left(&self) -> isize {
        self.letters.len() as isize - self.at
    }

    /// Whether one of the spellings, which blanks divide, begins at an offset from the present letter.
    fn has(&self, offset: isize, spellings: &str) -> bool {
        let rest = usize::try_from(self.at + offset).ok().and_then(|start| self.letters.get(start..));
        rest.is_some_and(|rest| spellings.split(' ').any(|spelling| rest.starts_with(spelling.as_bytes())))
    }

    fn begins(&self, spellings: &str) -> bool {
        self.has(-self.at, spellings)
    }

    fn has_vowel(&self, offset: isize) -> bool {
        self.has(offset, "A E I O U Y")
    }

    fn is_slavic_or_germanic(&self) -> bool {
        (-self.at..self.left()).any(|offset| self.has(offset, "W K CZ"))
    }

    /// A sound that also swallows one of these next letters.
    fn single(&self, sound: &'static str, swallowed: &str) -> Sound {
        (sound, 1 + isize::from(self.has(1, swallowed)))
    }

    fn sound(&self) -> Sound {
        match self.letters[self.at as usize] {
            b'A' | b'E' | b'I' | b'O' | b'U' | b'Y' if self.at == 0 => ("A", 1),
            b'B' => self.single("P", "B"),
            b'C' => self.c(),
            b'D' if self.has(0, "DGI DGE DGY") => ("J", 3),
            b'D' if self.has(0, "DG") => ("TK", 2),
            b'D' => self.single("T", "T D"),
            b'F' => self.single("F", "F"),
            b'G' => self.g(),
            b'H' if (self.at == 0 || self.has_vowel(-1)) && self.has_vowel(1) => ("H", 2),
            b'J' => self.j(),
            b'K' => self.single("K", "K"),
            b'L' => self.single("L", "L"),
            b'M' if self.has(-1, "UMB") && (self.left() == 2 || self.has(2, "ER")) => ("M", 2),
            b'M' => self.single("M", "M"),
            b'N' => self.single("N", "N"),
            b'P' if self.has(1, "H") => ("F", 2),
            b'P' => self.single("P", "P B"),
            b'Q' => self.single("K", "Q"),
            b'R' if self.is_french_final_r() => ("", 1),
            b'R' => self.single("R", "R"),
            b'S' => self.s(),
            b'T' => self.t(),
            b'V' => self.single("F", "V"),
            b'W' => self.w(),
            b'X' if self.at == 0 => ("S", 1),
            b'X' if self.left() == 1 && self.has(-2, "AU OU") => ("", 1),
            b'X' => self.single("KS", "C X"),
            b'Z' if self.has(1, "H") => ("J", 2),
            b'Z' => self.single("S", "Z"),
            _ => ("", 1),
        }
    }

    fn is_french_final_r(&self) -> bool {
        self.left() == 1 && self.has(-2, "IE") && !self.has(-4, "ME MA") && !self.is_slavic_or_germanic()
    }

    fn c(&self) -> Sound {
        let is_germanic_ach = self.at > 1 && !self.has_vowel(-2) && self.has(-1, "ACH");
        match () {
            () if is_germanic_ach && (!self.has(2, "I E") || self.has(-2, "BACHER MACHER")) => ("K", 2),
            () if self.at == 0 && self.has(0, "CAESAR") => ("S", 2),
            () if self.has(0, "CH") => (if self.is_hard_ch() { "K" } else { "X" }, 2),
            () if self.has(0, "CZ") && !self.has(-2, "WICZ") => ("S", 2),
            () if self.has(1, "CIA") => ("X", 3),
            () if self.has(0, "CC") && !(self.at == 1 && self.begins("M")) => self.cc(),
            () if self.has(0, "CK CG CQ") => ("K", 2),
            () if self.has(0, "CI CE CY") => ("S", 2),
            () if self.has(1, "CE CI") => ("K", 1),
            () => self.single("K", "C K Q"),
        }
    }

    fn is_hard_ch(&self) -> bool {
        let is_greek = self.at == 0 && self.has(1, "HARAC HARIS HOR HYM HIA HEM") && !self.begins("CHORE");
        let ends_syllable = self.left() == 2 || self.has(2, "L R N M B H F V W");
        is_greek
            || self.has(0, "CHIA")
            || (self.at > 0 && (self.has(0, "CHAE") || self.begins("MC")))
            || self.begins("SCH")
            || self.has(-2, "ORCHES ARCHIT ORCHID")
            || self.has(2, "T S")
            || ((self.at == 0 || self.has(-1, "A O U E")) && ends_syllable)
    }

    fn cc(&self) -> Sound {
        if !self.has(2, "I E H") || self.has(2, "HU") {
            return ("K", 2);
        }
        (if (self.at == 1 && self.begins("A")) || self.has(-1, "UCCEE UCCES") { "KS" } else { "X" }, 3)
    }

    fn g(&self) -> Sound {
        let is_plain = || !self.is_slavic_or_germanic();
        let is_hard_ger = !self.begins("DANGER RANGER MANGER") && !self.has(-1, "E I RGY OGY");
        match () {
            () if self.has(1, "H") => (self.gh(), 2),
            () if self.has(1, "N") && self.at == 1 && self.has_vowel(-1) && is_plain() => ("KN", 2),
            () if self.has(1, "N") => (if !self.has(2, "EY") && is_plain() { "N" } else { "KN" }, 2),
            () if self.has(1, "LI") && is_plain() => ("KL", 2),
            () if self.at == 0 && self.has(1, "Y ES EP EB EL EY IB IL IN IE EI ER") => ("K", 2),
            () if self.has(1, "ER Y") && is_hard_ger => ("K", 2),
            () if self.has(1, "E I Y") || self.has(-1, "AGGI OGGI") => {
                (if self.begins("SCH") || self.has(1, "ET") { "K" } else { "J" }, 2)
            }
            () => self.single("K", "G"),
        }
    }

    fn gh(&self) -> &'static str {
        match () {
            () if self.at == 0 && self.has(2, "I") => "J",
            () if !self.has_vowel(-1) => "K",
            () if self.has(-2, "B H D") || self.has(-3, "B H D") || self.has(-4, "B H") => "",
            () if self.has(-1, "U") && self.has(-3, "C G L R T") => "F",
            () if self.has(-1, "I") => "",
            () => "K",
        }
    }

    fn j(&self) -> Sound {
        if self.has(0, "JOSE") {
            return (if self.letters.len() == 4 { "H" } else { "J" }, 1);
        }
        let is_spanish = self.has_vowel(-1) && self.has(1, "A O") && !self.is_slavic_or_germanic();
        let is_silent = self.has(1, "L T K S N M B Z") || self.has(-1, "S K L");
        self.single(if self.at == 0 || is_spanish || self.left() == 1 || !is_silent { "J" } else { "" }, "J")
    }

    fn s(&self) -> Sound {
        match () {
            () if self.has(-1, "ISL YSL") => ("", 1),
            () if self.at == 0 && self.has(0, "SUGAR") => ("X", 1),
            () if self.has(0, "SH") => (if self.has(1, "HEIM HOEK HOLM HOLZ") { "S" } else { "X" }, 2),
            () if self.has(0, "SIO SIA SCI SCE SCY") => ("S", 3),
            () if self.has(0, "SCH") && (!self.has(3, "OO UY ED EM")) => ("X", 3),
            () if self.has(0, "SC") => ("SK", 3),
            () if self.left() == 1 && self.has(-2, "AI OI") => ("", 1),
            () => self.single("S", "S Z"),
        }
    }

    fn t(&self) -> Sound {
        match () {
            () if self.has(0, "TION TIA TCH") => ("X", 3),
            () if self.has(0, "TH TTH") => (if self.has(2, "OM AM") || self.begins("SCH") { "T" } else { "0" }, 2),
            () => self.single("T", "T D"),
        }
    }

    fn w(&self) -> Sound {
        match () {
            () if self.has(0, "WR") => ("R", 2),
            () if self.at == 0 && self.has(0, "WICZ WITZ") => ("ATS", 4),
            () if self.at == 0 && (self.has_vowel(1) || self.has(0, "WH")) => ("A", 1),
            () if self.has(0, "WICZ WITZ") && !self.begins("SCH") => ("TS", 4),
            () => ("", 1),
        }
    }
}
