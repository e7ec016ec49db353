//! Draws the README's chart from the tables in `docs/results/benchmarks.md`.

use std::fs;

use anyhow::{Context, Result, ensure};

use crate::run::root;

const PAGE: &str = "docs/results/benchmarks.md";
const CHART: &str = "docs/images/benchmarks.svg";

/// Where the page has the figures for a row of the chart.
enum Figures {
    /// The label of a row in the page's table "The everyday job". That row has the rate, the CPU
    /// and the memory.
    Everyday(&'static str),
    /// A Rust handler has two rows, whose labels are this text followed by `: messages` for the
    /// rate, and by `: CPU`.
    Rust(&'static str),
    /// The label of a row that compares the default concurrency with the best fixed one.
    Tuned(&'static str),
    /// The label of a row that compares with Spin.
    Spin(&'static str),
}
use Figures::{Everyday, Rust, Spin, Tuned};

/// Each group's title and rows. Keep each language's worst results among them.
const GROUPS: &[(&str, &[(&str, Figures)])] = &[
    (
        "Our defaults, compared with Spin's",
        &[
            ("SQS, parse", Spin("Spin's component parses 2 KB")),
            ("SQS, call a service", Spin("Spin's component makes a request of 20 ms")),
            ("SQS, call a slow service", Spin("Spin's component makes a request of 500 ms")),
        ],
    ),
    (
        "Our defaults, compared with the best fixed concurrency",
        &[
            ("SQS, parse", Tuned("Rust parses 2 KB")),
            ("SQS, publish", Tuned("Rust publishes a message")),
            ("SQS, call a service", Tuned("Rust makes a request of 20 ms")),
        ],
    ),
    (
        "JavaScript, compared with Node",
        &[
            ("SQS, call a service", Everyday("JavaScript")),
            ("SQS, call a slow service", Everyday("JavaScript, slow service")),
            ("SQS, two Redis commands", Everyday("JavaScript, two Redis commands")),
            ("SQS, write with the AWS SDK", Everyday("JavaScript, AWS SDK")),
            ("Kafka, call a service", Everyday("JavaScript, Kafka")),
            ("Kafka, we use batches", Everyday("JavaScript, Kafka, batches of 10")),
            ("Kafka, Node uses undici", Everyday("JavaScript, Kafka, against `undici.request`")),
            (
                "Kafka, Node also keeps order",
                Everyday("JavaScript, Kafka, against Node keeping order"),
            ),
        ],
    ),
    (
        "Python, compared with threads",
        &[
            ("SQS, we use our fetch", Everyday("Python, our `fetch`")),
            ("SQS, both use requests", Everyday("Python, `requests`")),
            ("SQS, call a slow service", Everyday("Python, slow service")),
            ("SQS, write with boto3", Everyday("Python, boto3")),
        ],
    ),
    (
        "Rust, compared with native Rust",
        &[
            ("SQS, publish", Rust("forwarding, SQS")),
            ("embedded broker, publish", Rust("forwarding, embedded broker")),
            ("embedded broker, SQL, publish", Rust("ledger")),
            ("Kafka, do nothing", Rust("Kafka")),
        ],
    ),
];

struct Column {
    title: &'static str,
    is_more_better: bool,
}

const COLUMNS: [Column; 3] = [
    Column { title: "messages per second", is_more_better: true },
    Column { title: "CPU per message", is_more_better: false },
    Column { title: "memory", is_more_better: false },
];

// All lengths are pixels.
const WIDTH: f64 = 860.0;
const MARGIN: f64 = 16.0;
const LABELS_WIDTH: f64 = 240.0;
const COLUMN_WIDTH: f64 = 200.0;
const LINE_HEIGHT: f64 = 22.0;
/// The scale is logarithmic, so that "twice" and "half" get bars of the same length.
const LENGTH_OF_A_DOUBLING: f64 = 22.0;

/// People with any common colour blindness can tell these two apart.
const BETTER: &str = "#0072b2";
const WORSE: &str = "#d55e00";

pub(crate) fn write() -> Result<()> {
    let chart = draw(&fs::read_to_string(root().join(PAGE))?)?;
    fs::write(root().join(CHART), chart).with_context(|| format!("can't write {CHART}"))
}

fn draw(page: &str) -> Result<String> {
    let mut y = MARGIN + LINE_HEIGHT / 2.0;
    let mut shapes = vec![format!(
        "<text x='{MARGIN}' y='{y}'>Pumphouse ÷ the comparison, on a logarithmic scale. \
         <tspan fill='{BETTER}'>Blue: Pumphouse is better.</tspan> \
         <tspan fill='{WORSE}'>Orange: the comparison is better.</tspan></text>"
    )];

    y += LINE_HEIGHT * 1.5;
    for (x, Column { title, .. }) in columns() {
        shapes.push(format!(
            "<text x='{x}' y='{y}' text-anchor='middle' font-weight='bold'>{title}</text>"
        ));
    }

    y += LINE_HEIGHT;
    for (title, rows) in GROUPS {
        shapes.push(format!("<text x='{MARGIN}' y='{y}' font-weight='bold'>{title}</text>"));
        for (label, figures) in *rows {
            y += LINE_HEIGHT;
            shapes.push(format!("<text x='{MARGIN}' y='{y}'>{label}</text>"));
            for ((x, column), ratio) in columns().zip(read_ratios(page, figures)?) {
                shapes.push(draw_bar(x, y, column, ratio));
            }
        }
        y += LINE_HEIGHT * 1.5;
    }

    // The white background keeps the text readable in a dark theme.
    let (height, shapes) = (y - LINE_HEIGHT / 2.0, shapes.join("\n"));
    Ok(format!(
        "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 {WIDTH} {height}' width='{WIDTH}' \
         font-family='system-ui, sans-serif' font-size='13' fill='#1f2328'>\n\
         <!-- `cargo xtask bench chart` draws this file from {PAGE}. -->\n\
         <rect width='100%' height='100%' rx='6' fill='white'/>\n{shapes}\n</svg>\n"
    ))
}

/// Each column, with the position of its middle.
fn columns() -> impl Iterator<Item = (f64, &'static Column)> {
    let middle = |index: u8| LABELS_WIDTH + COLUMN_WIDTH * (f64::from(index) + 0.5);
    (0..).map(middle).zip(&COLUMNS)
}

/// The bar starts at `x`, which stands for a ratio of 1. Its figure is on the other side of `x`.
fn draw_bar(x: f64, y: f64, column: &Column, ratio: Option<f64>) -> String {
    let Some(ratio) = ratio else {
        return format!(
            "<text x='{x}' y='{y}' text-anchor='middle' fill='grey'>not measured</text>"
        );
    };

    let is_more = ratio >= 1.0;
    let colour = if is_more == column.is_more_better { BETTER } else { WORSE };
    let length = (ratio.log2().abs() * LENGTH_OF_A_DOUBLING).max(1.0);
    let (left, text_x, anchor) =
        if is_more { (x, x - 6.0, "end") } else { (x - length, x + 6.0, "start") };
    let (top, axis_top) = (y - 11.0, y - 15.0);
    format!(
        "<rect x='{left:.1}' y='{top}' width='{length:.1}' height='14' fill='{colour}'/>\
         <path d='M{x} {axis_top}v{LINE_HEIGHT}' stroke='grey'/>\
         <text x='{text_x}' y='{y}' text-anchor='{anchor}'>{ratio:.2} ×</text>"
    )
}

/// Returns a ratio for each of the [`COLUMNS`].
fn read_ratios(page: &str, figures: &Figures) -> Result<[Option<f64>; 3]> {
    match figures {
        Everyday(label) => {
            let [rates, result, cpu, _, _, memory] = find_row(page, label)?;
            // `result` is usually the ratio of the rates. In the rows with a slow service, it is a
            // percentage of the highest possible rate, so we compute the ratio ourselves.
            let rate = if result.ends_with('×') { first_number(result)? } else { divide(rates)? };
            Ok([Some(rate), Some(divide(cpu)?), Some(divide(memory)?)])
        }
        Rust(label) => {
            let [_, _, rate] = find_row(page, &format!("{label}: messages"))?;
            let [_, _, cpu] = find_row(page, &format!("{label}: CPU"))?;
            Ok([Some(first_number(rate)?), Some(first_number(cpu)?), None])
        }
        Tuned(label) => {
            let [_, _, rate, _] = find_row(page, label)?;
            Ok([Some(first_number(rate)?), None, None])
        }
        Spin(label) => {
            let [_, rate, cpu, memory] = find_row(page, label)?;
            Ok([Some(first_number(rate)?), Some(divide(cpu)?), Some(divide(memory)?)])
        }
    }
}

/// Returns the cells that follow the label.
fn find_row<'a, const CELLS: usize>(page: &'a str, label: &str) -> Result<[&'a str; CELLS]> {
    let start = format!("| {label} |");
    let mut rows = page.lines().filter_map(|line| line.strip_prefix(&start));
    let row = rows.next().with_context(|| format!("{PAGE} has no row {label:?}"))?;
    ensure!(rows.next().is_none(), "{PAGE} has several rows {label:?}");

    let cells = Vec::from_iter(row.split_terminator('|').map(str::trim));
    cells.try_into().ok().with_context(|| format!("the row {label:?} needs {CELLS} figures"))
}

fn first_number(cell: &str) -> Result<f64> {
    let word = cell.split(' ').next().unwrap_or_default();
    word.parse().with_context(|| format!("{cell:?} doesn't start with a number"))
}

/// Turns a cell such as `1933/1751` into a ratio.
fn divide(cell: &str) -> Result<f64> {
    let (ours, theirs) = cell.split_once('/').with_context(|| format!("{cell:?} has no `/`"))?;
    Ok(first_number(ours)? / first_number(theirs)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chart_shows_the_current_results() {
        let read = |path| fs::read_to_string(root().join(path)).unwrap();
        assert!(draw(&read(PAGE)).unwrap() == read(CHART), "run `cargo xtask bench chart`");
    }

    #[test]
    fn a_row_gives_the_ratios_of_rate_cpu_and_memory() {
        let page = "| fast | 10/30 | 0.25 × | 4/2 | 9/1 | 9/1 | 50/100 |\n\
                    | slow | 600/800 | 75 % of the possible 800/s | 1/1 | 9/1 | 9/1 | 3/1 |";
        let ratios = |label| read_ratios(page, &Everyday(label)).unwrap().map(Option::unwrap);
        assert_eq!(Vec::from(ratios("fast")), [0.25, 2.0, 0.5]);
        assert_eq!(Vec::from(ratios("slow")), [0.75, 1.0, 3.0]);
    }
}
