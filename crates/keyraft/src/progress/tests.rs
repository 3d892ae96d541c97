use std::sync::Arc;

use indicatif::TermLike;

use super::*;

/// The lines of a terminal whose cursor is at the end of the last one.
#[derive(Clone, Debug, Default)]
struct Screen(Arc<Mutex<String>>);

impl Screen {
    fn lines(&self) -> Vec<String> {
        self.0.lock().unwrap().lines().map(|line| line.trim_end().to_owned()).collect()
    }
}

impl TermLike for Screen {
    fn width(&self) -> u16 {
        80
    }

    fn move_cursor_up(&self, lines: usize) -> io::Result<()> {
        assert_eq!(lines, 0, "the bar takes one line");
        Ok(())
    }

    fn move_cursor_down(&self, _: usize) -> io::Result<()> {
        Ok(())
    }

    fn move_cursor_right(&self, _: usize) -> io::Result<()> {
        Ok(())
    }

    fn move_cursor_left(&self, _: usize) -> io::Result<()> {
        Ok(())
    }

    fn write_line(&self, text: &str) -> io::Result<()> {
        self.write_str(text)?;
        self.write_str("\n")
    }

    fn write_str(&self, text: &str) -> io::Result<()> {
        self.0.lock().unwrap().push_str(&text.replace('\r', ""));
        Ok(())
    }

    fn clear_line(&self) -> io::Result<()> {
        let mut text = self.0.lock().unwrap();
        let start = text.rfind('\n').map_or(0, |end| end + 1);
        text.truncate(start);
        Ok(())
    }

    fn flush(&self) -> io::Result<()> {
        Ok(())
    }
}

fn users(done: u64, total: Option<u64>) -> Stage {
    Stage { done, ..Stage::new("shop: writing users", total) }
}

#[tokio::test]
async fn progress_bar_has_the_remaining_time_stays_below_other_lines_and_is_erased() {
    let screen = Screen::default();
    let mut display =
        ProgressDisplay::on(ProgressDrawTarget::term_like(Box::new(screen.clone())), Lines::Logged);

    display.update(users(1_000, Some(900_000)));
    assert!(screen.lines()[0].ends_with("] 1,000 of 900,000"), "no rate is known yet: {screen:?}");

    tokio::time::sleep(Duration::from_millis(20)).await;
    display.update(users(1_100, Some(900_000)));
    above_bar(|| screen.write_line("warning: something")).unwrap();
    let lines = screen.lines();
    assert_eq!(lines.len(), 2, "{lines:?}");
    assert_eq!(lines[0], "warning: something");
    assert!(lines[1].contains("1,100 of 900,000, ") && lines[1].ends_with(" left"), "{lines:?}");

    // The rate of one stage says nothing about the next.
    display.update(Stage { done: 2_000, ..Stage::new("sh\x1b[2Jop: sessions", Some(900_000)) });
    let bar = &screen.lines()[1];
    assert!(bar.contains("sh [2Jop: sessions [") && bar.ends_with("] 2,000 of 900,000"), "{bar}");

    drop(display);
    assert_eq!(screen.lines(), ["warning: something"]);
}

#[test]
fn progress_lines_keep_the_texts_that_scripts_read() {
    for (lines, stage, expected) in [
        (Lines::Logged, users(0, None), "shop: writing users"),
        (Lines::Logged, users(5_000, None), "shop: writing users: 5000"),
        (Lines::Logged, users(5_000, Some(9_000)), "shop: writing users: 5000"),
        (Lines::Plain, Stage::new("Checking", Some(2_000)), "Checking: 0 of 2000"),
    ] {
        assert_eq!(lines.text(&stage), expected);
    }
}
