//! Drives Chromium through the W3C WebDriver protocol.

use crate::support::deadline::Deadline;
use crate::support::{must, run};
use serde_json::{Value, json};
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// The JSON key of an element reference (WebDriver 11).
const ELEMENT: &str = "element-6066-11e4-a52e-4f735466cecf";

/// chromedriver chooses a port that is free for IPv6, and exits if it is in use for IPv4.
const MAX_STARTS: usize = 10;

/// Returns chromedriver and its port.
fn start_driver() -> (Child, u16) {
    let mut printed = Vec::new();
    for _ in 0..MAX_STARTS {
        let mut driver = Command::new("chromedriver")
            .arg("--port=0")
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .expect("chromedriver is installed");
        let output = BufReader::new(driver.stdout.take().unwrap());
        let port = output.lines().map_while(Result::ok).find_map(|line| {
            printed.push(line.clone());
            let (_, port) = line.split_once("started successfully on port ")?;
            port.trim_end_matches('.').parse().ok()
        });
        if let Some(port) = port {
            return (driver, port);
        }
        driver.wait().unwrap();
    }
    panic!("chromedriver did not start:\n{}", printed.join("\n"));
}

/// A browser with one open page, closed on drop.
pub struct Browser {
    driver: Child,
    session: String,
}

impl Drop for Browser {
    fn drop(&mut self) {
        let mut end = Command::new("curl");
        end.args(["--silent", "--noproxy", "*", "-X", "DELETE", &self.session]);
        let _ = run(&mut end);
        let _ = self.driver.kill();
        let _ = self.driver.wait();
    }
}

impl Browser {
    #[track_caller]
    pub fn open(address: &str, profile: &Path) -> Self {
        let (driver, port) = start_driver();
        let mut browser = Self {
            driver,
            session: format!("http://127.0.0.1:{port}/session"),
        };
        let profile = format!("--user-data-dir={}", profile.display());
        let arguments = [
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            "--disable-dev-shm-usage",
            &profile,
        ];
        let wishes = json!({"capabilities": {"alwaysMatch": {
            "browserName": "chrome", "goog:chromeOptions": {"args": arguments}}}});
        let session = browser.post("", &wishes);
        let id = session["sessionId"].as_str().unwrap();
        browser.session = format!("{}/{id}", browser.session);
        browser.post("/url", &json!({"url": address}));
        browser
    }

    #[track_caller]
    fn post(&self, path: &str, body: &Value) -> Value {
        let mut curl = Command::new("curl");
        curl.args([
            "--silent",
            "--show-error",
            "--noproxy",
            "*",
            "--max-time",
            "60",
        ]);
        curl.args(["--json", &body.to_string()]);
        let output = must(curl.arg(format!("{}{path}", self.session)));
        let mut output: Value = serde_json::from_str(&output).unwrap();
        assert!(output["value"]["error"].is_null(), "{body}: {output}");
        output["value"].take()
    }

    /// Returns the page's visible text.
    #[track_caller]
    pub fn text(&self) -> String {
        let script = json!({"script": "return document.body.innerText", "args": []});
        let text = self.post("/execute/sync", &script);
        text.as_str().unwrap().to_owned()
    }

    /// Waits until the page's text contains `wanted`.
    #[track_caller]
    pub fn await_text(&self, wanted: &str, seconds: u64) {
        let deadline = Deadline::after_secs(seconds);
        loop {
            let text = self.text();
            if text.contains(wanted) {
                return;
            }
            assert!(!deadline.has_passed(), "no {wanted:?} in:\n{text}");
            std::thread::sleep(Duration::from_millis(200));
        }
    }

    /// Clicks the element that matches a CSS selector.
    #[track_caller]
    pub fn click(&self, selector: &str) {
        let by = json!({"using": "css selector", "value": selector});
        let found = self.post("/element", &by);
        let id = found[ELEMENT].as_str().unwrap();
        self.post(&format!("/element/{id}/click"), &json!({}));
    }
}
