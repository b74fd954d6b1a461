//! The parts of [`Find::totals`](crate::Find::totals), and their results. The node checks the parts.

use std::collections::HashMap;

use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use crate::wire::{Fields, Reply, reply};
use crate::{Decode, Error, Json, Result};

/// The length of the periods in [`Total::by_period`].
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Unit {
    /// An hour of the local time.
    Hour,
    /// A calendar day.
    Day,
    /// A week from Monday.
    Week,
    /// A calendar month.
    Month,
    /// A calendar year.
    Year,
}

/// One part of [`Find::totals`](crate::Find::totals).
#[derive(Clone, Debug, PartialEq)]
pub struct Total(Map<String, Value>);

impl Total {
    /// Counts the matches.
    pub fn count() -> Self {
        Self(Map::new()).with("count", true)
    }

    /// Like [`Find::sum`](crate::Find::sum).
    pub fn sum(path: &str) -> Self {
        Self(Map::new()).with("sum", path)
    }

    /// Like [`Find::average`](crate::Find::average).
    pub fn average(path: &str) -> Self {
        Self(Map::new()).with("average", path)
    }

    /// Like [`Find::min`](crate::Find::min).
    pub fn min(path: &str) -> Self {
        Self(Map::new()).with("min", path)
    }

    /// Like [`Find::max`](crate::Find::max).
    pub fn max(path: &str) -> Self {
        Self(Map::new()).with("max", path)
    }

    /// Gives a result for each value of a field.
    pub fn by(self, path: &str) -> Self {
        self.with("by", path)
    }

    /// Gives a result for each range between ascending numbers or ISO dates. The key of a range is its lower bound,
    /// which it includes. The key of the first one is null, so read the keys as an `Option`.
    pub fn by_ranges(self, path: &str, bounds: impl IntoIterator<Item = impl Into<Value>>) -> Self {
        self.with("by", json!({ "field": path, "ranges": Value::from_iter(bounds) }))
    }

    /// Gives a result for each period in a time zone, such as "UTC" or "Europe/Vienna". The field is an ISO date or a
    /// number of milliseconds. The key of a period is its start, such as "2027-01-09T00:00:00+01:00".
    pub fn by_period(self, path: &str, unit: Unit, time_zone: &str) -> Self {
        let unit = format!("{unit:?}").to_lowercase();
        self.with("by", json!({ "field": path, "unit": unit, "timeZone": time_zone }))
    }

    /// Keeps only so many groups with the highest results, highest first.
    pub fn top(self, count: u64) -> Self {
        self.with("top", count)
    }

    fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.0.insert(name.into(), value.into());
        self
    }
}

/// The field `parts` of the request.
pub(crate) fn parts_json<'a>(parts: impl IntoIterator<Item = (&'a str, Total)>) -> Result<String> {
    let mut all = Map::new();
    for (name, part) in parts {
        if all.insert(name.into(), part.0.into()).is_some() {
            return Err(Error::invalid(format!("two parts have the name {name}")));
        }
    }
    Ok(Value::Object(all).to_string())
}

/// The results of [`Find::totals`](crate::Find::totals).
#[derive(Clone, Debug, PartialEq)]
pub struct Totals(HashMap<String, Answer>);

/// Values and results are JSON. A part without groups has no values, and one result.
#[derive(Clone, Debug, PartialEq)]
struct Answer {
    values: Option<Vec<String>>,
    results: Vec<String>,
}

impl Totals {
    pub(crate) fn read(totaled: &Reply) -> Result<Self> {
        let texts = |fields: &mut Fields| fields.items(|item| item.text().map(String::from));
        let parts = totaled
            .expect(reply::TOTALED)?
            .rows(|row| Ok((row.text()?.to_string(), Answer { values: row.optional(texts)?, results: texts(row)? })))?;
        Ok(Self(parts.into_iter().collect()))
    }

    /// Returns the result of a part without groups. An average, a minimum and a maximum may be null.
    pub fn get<T: DeserializeOwned>(&self, name: &str) -> Result<T> {
        match self.0.get(name).map(|part| (&part.values, &part.results[..])) {
            Some((None, [result])) => parsed(result),
            _ => Err(Error::invalid(format!("the totals have no part {name} without groups"))),
        }
    }

    /// Returns the key and the result of each group of a part, in the order of the keys, or that of [`Total::top`].
    pub fn groups<G: DeserializeOwned, T: DeserializeOwned>(&self, name: &str) -> Result<Vec<(G, T)>> {
        let Some(Answer { values: Some(values), results }) = self.0.get(name) else {
            return Err(Error::invalid(format!("the totals have no part {name} with groups")));
        };
        values.iter().zip(results).map(|(value, result)| Ok((parsed(value)?, parsed(result)?))).collect()
    }
}

/// The suffix `n` marks a sum of large integers, for JavaScript.
fn parsed<T: DeserializeOwned>(json: &str) -> Result<T> {
    Json::decode(json.trim_end_matches('n').into())
}
