//! Times and periods as people type and read them.

use jiff::civil::{DateTime, Time};
use jiff::tz::TimeZone;
use jiff::{Span, SpanRelativeTo, Timestamp, ToSpan as _, Unit, ZonedDateTime};
use tenet_backup::Target;

const FORMS: &str = "write \"latest\", a revision, \"10m ago\", a local time such as \"14:30\" or \
                     \"2027-01-09 14:30:05\", or RFC 3339 such as 2027-01-09T13:30:05Z";

/// Reads what to restore.
///
/// # Errors
/// With the forms that are understood.
pub fn parse_target(text: &str) -> Result<Target, String> {
    target_at(text, &ZonedDateTime::now()).map_err(|why| format!("{text:?} {why}"))
}

fn target_at(text: &str, now: &ZonedDateTime) -> Result<Target, String> {
    let text = text.trim();
    if ["latest", "now"]
        .iter()
        .any(|word| text.eq_ignore_ascii_case(word))
    {
        return Ok(Target::Latest);
    }
    if text.bytes().all(|byte| byte.is_ascii_digit()) {
        let revision = text.parse().ok().filter(|revision| *revision > 0);
        return revision
            .map(Target::Revision)
            .ok_or(format!("is no revision; {FORMS}"));
    }
    let time = time_at(text, now)?;
    Ok(Target::Second(time.as_millisecond().div_euclid(1_000)))
}

fn time_at(text: &str, now: &ZonedDateTime) -> Result<Timestamp, String> {
    let invalid = |_| format!("is no time; {FORMS}");
    if let Some(text) = text.strip_suffix("UTC") {
        return time_at(text.trim_end(), &now.with_time_zone(TimeZone::UTC));
    }
    // As `date` and git print it.
    if let Ok(time) = text.replace(" +", "+").replace(" -", "-").parse() {
        return Ok(time);
    }
    if let Ok(span) = text.parse::<Span>() {
        let earlier = now
            .checked_add(span)
            .map(|time| time.timestamp())
            .map_err(invalid);
        return if span.is_positive() {
            Err(format!(
                "is in the future; write \"{text} ago\", with the quotes"
            ))
        } else {
            earlier
        };
    }
    let yesterday = now.date().checked_sub(1.day()).map_err(invalid)?;
    // The hour may lack its zero.
    let clock = |text: &str| text.parse::<Time>().or_else(|_| format!("0{text}").parse());
    let local = match (text.parse::<DateTime>(), text.strip_prefix("yesterday")) {
        (Ok(local), _) => local,
        (_, Some(text)) => yesterday.to_datetime(clock(text.trim()).map_err(invalid)?),
        _ => match clock(text).map_err(invalid)? {
            time if time > now.time() => yesterday.to_datetime(time),
            time => now.date().to_datetime(time),
        },
    };
    let time = now.time_zone().to_ambiguous_timestamp(local).unambiguous();
    time.map_err(|_| {
        "is skipped or repeated when the clocks change here; add an offset, such as +01:00"
            .to_owned()
    })
}

/// Reads a period such as `7d` or `36h`. Returns its seconds.
///
/// # Errors
/// With an example.
pub fn parse_period(text: &str) -> Result<i64, String> {
    let seconds = |span: Span| span.total((Unit::Second, SpanRelativeTo::days_are_24_hours()));
    match text.trim() {
        "0" => Ok(0),
        trimmed => (trimmed.parse().and_then(seconds).ok())
            .filter(|seconds| *seconds >= 0.0)
            .map(|seconds| seconds as i64)
            .ok_or(format!(
                "{text:?} is no period; write one such as 7d, 36h or 30m"
            )),
    }
}

/// A second in the local time zone, in a form that [`parse_target`] reads.
#[must_use]
pub fn local(second: i64) -> String {
    let Ok(time) = Timestamp::from_second(second) else {
        return tenet_backup::Utc(second).to_string();
    };
    match TimeZone::system().to_offset(time) {
        offset if offset.is_zero() => time.to_string(),
        offset => time.display_with_offset(offset).to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<String, String> {
        let berlin = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        let now = "2027-01-09T13:30:05.7Z"
            .parse::<Timestamp>()
            .unwrap()
            .to_zoned_datetime(berlin);
        target_at(text, &now).map(|target| match target {
            Target::Second(second) => tenet_backup::Utc(second).to_string(),
            other => format!("{other:?}"),
        })
    }

    #[test]
    fn times_are_read_as_people_type_them() {
        for (text, expected) in [
            ("latest", "Latest"),
            (" 42 ", "Revision(42)"),
            ("10m ago", "2027-01-09T13:20:05Z"),
            ("2 days ago", "2027-01-07T13:30:05Z"),
            ("1h 30min ago", "2027-01-09T12:00:05Z"),
            ("-90s", "2027-01-09T13:28:35Z"),
            ("2027-01-09T10:00:00.9Z", "2027-01-09T10:00:00Z"),
            ("2027-01-09 10:00:00 +0200", "2027-01-09T08:00:00Z"),
            ("2027-01-09 10:00:00 UTC", "2027-01-09T10:00:00Z"),
            ("2027-01-09 10:00", "2027-01-09T09:00:00Z"),
            ("2027-01-09", "2027-01-08T23:00:00Z"),
            ("9:15", "2027-01-09T08:15:00Z"),
            ("23:00", "2027-01-08T22:00:00Z"),
            ("yesterday 09:15:30", "2027-01-08T08:15:30Z"),
        ] {
            assert_eq!(read(text).as_deref(), Ok(expected), "{text}");
        }
    }

    #[test]
    fn other_texts_get_a_remedy() {
        for (text, remedy) in [
            ("10m", "\"10m ago\""),
            ("2026-10-25 02:30", "add an offset"),
            ("0", "is no revision"),
            ("", "is no revision"),
            ("09.01.2027", "RFC 3339"),
            ("noon", "RFC 3339"),
        ] {
            assert!(read(text).unwrap_err().contains(remedy), "{text}");
        }
    }

    #[test]
    fn periods_have_days() {
        let read = ["7d", "1w", "36h", "90m", "0"].map(parse_period);
        assert_eq!(read, [604_800, 604_800, 129_600, 5_400, 0].map(Ok));
        assert!(
            ["7", "1 month", "-1h"]
                .iter()
                .all(|text| parse_period(text).is_err())
        );
    }
}
