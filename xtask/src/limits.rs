//! Makes the tables of the limits page from the constants of `limits.rs`, whose head gives the form.

/// The file with the limits that users can meet.
pub(crate) const SOURCE: &str = "crates/core/base/src/limits.rs";

/// The table with this name.
///
/// # Errors
/// If it is missing, or a constant does not have the form.
pub(crate) fn table(source: &str, name: &str) -> Result<String, String> {
    let mut tables = source.split("\n// table: ");
    let text = tables.find_map(|table| table.strip_prefix(name));
    let text = text.ok_or(format!("{SOURCE} has no table {name}"))?;
    let mut table = String::from(match text.contains("In etcd: ") {
        true => "| what | limit | at the limit | in etcd |\n|---|---|---|---|\n",
        false => "| what | limit | at the limit |\n|---|---|---|\n",
    });
    for item in text.trim().split_inclusive(";\n") {
        table += &row(item).ok_or(format!("{SOURCE}: this is not a row:\n{item}"))?;
    }
    Ok(table)
}

fn row(item: &str) -> Option<String> {
    let (comment, constant) = item.split_once("pub const ")?;
    let words = comment.split_whitespace().filter(|word| *word != "///");
    let comment = Vec::from_iter(words).join(" ");
    let (what, effect) = comment.strip_suffix('.')?.split_once(". At the limit: ")?;
    let (name, product) = constant.split_once('=')?;
    let factor = |text: &str| {
        text.trim_matches([' ', '\n', ';'])
            .replace('_', "")
            .parse::<u64>()
            .ok()
    };
    let value = product.split('*').map(factor).product::<Option<u64>>()?;
    let effect = effect.replace(". In etcd: ", " | ");
    Some(format!(
        "| {what} | {} | {effect} |\n",
        with_unit(name, value)
    ))
}

/// A value in the largest unit in which it is a whole number.
fn with_unit(name: &str, value: u64) -> String {
    let has = |unit| name.split(['_', ':']).any(|part| part == unit);
    let units: &[(u64, &str)] = if has("BYTES") {
        &[
            (1 << 30, " GiB"),
            (1 << 20, " MiB"),
            (1 << 10, " KiB"),
            (1, " bytes"),
        ]
    } else if has("MS") {
        &[(60_000, " min"), (1_000, " s"), (1, " ms")]
    } else if has("SECONDS") {
        &[(1, " s")]
    } else {
        &[]
    };
    let unit = units.iter().find(|(size, _)| value.is_multiple_of(*size));
    let (size, unit) = unit.unwrap_or(&(1, ""));
    format!("{}{unit}", with_commas(value / size))
}

fn with_commas(number: u64) -> String {
    match number {
        ..1_000 => number.to_string(),
        _ => format!("{},{:03}", with_commas(number / 1_000), number % 1_000),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn constants_become_rows_and_one_without_its_effect_is_an_error() {
        let source = "\n// table: a\n\n/// Long\n/// lists.\n/// At the limit: they wait.\n\
                      pub const A_BYTES_MAX: u64 = 3 * 512 * 1024;\n\
                      /// Items.\n/// At the limit: `no`.\npub const ITEMS_MAX: u8 = 1_000_024;\n\
                      \n// table: b\n\n/// Only this.\npub const B_MS: u64 = 1;\n";
        let rows = "| Long lists | 1,536 KiB | they wait |\n| Items | 1,000,024 | `no` |\n";
        assert!(table(source, "a").unwrap().ends_with(rows));
        assert!(table(source, "b").unwrap_err().contains("Only this"));
        assert!(table(source, "c").is_err());
    }
}
