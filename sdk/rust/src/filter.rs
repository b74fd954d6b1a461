//! Decides what may stand in a filter. Only [`is`] and [`trusted`] give operators, so a value from a request cannot
//! become one.

use std::ops::Not;

use serde_json::{Value, json};

use crate::{Error, Result};

const LOGICAL: [&str; 3] = ["$and", "$or", "$not"];

/// The conditions of a query. A [`Value`] such as `json!({"city": city})` converts to a filter that compares for
/// equality, and the query fails if it has an object as a condition. `!filter` is the opposite of a filter.
#[derive(Clone, Debug)]
pub struct Filter(pub(crate) Result<Value>);

/// A condition with operators, as in `is("age", json!({"gte": 18}))`. Only its operands may come from outside.
pub fn is(field: &str, operators: Value) -> Filter {
    if LOGICAL.contains(&field) || !operators.is_object() {
        return Filter(Err(Error::invalid(r#"is() takes a field and operators, as in is("age", json!({"gte": 18}))"#)));
    }
    trusted(json!({ field: operators }))
}

/// A stored filter, whose conditions may have operators. Never put a value from a request into its argument. Add such
/// values with [`Filter::and`].
pub fn trusted(filter: Value) -> Filter {
    Filter(check(&filter, true).map(|()| filter))
}

impl From<Value> for Filter {
    fn from(filter: Value) -> Self {
        Self(check(&filter, false).map(|()| filter))
    }
}

impl Filter {
    /// Matches the values that meet both filters.
    pub fn and(self, other: impl Into<Self>) -> Self {
        self.joined("$and", other.into())
    }

    /// Matches the values that meet one of the filters.
    pub fn or(self, other: impl Into<Self>) -> Self {
        self.joined("$or", other.into())
    }

    /// A chain of calls gives one list, because the node limits the depth of a filter.
    fn joined(self, operator: &str, other: Self) -> Self {
        Self(self.0.and_then(|mut first| {
            let second = other.0?;
            let sole = first.as_object_mut().filter(|fields| fields.len() == 1);
            match sole.and_then(|fields| fields.get_mut(operator)?.as_array_mut()) {
                Some(parts) => parts.push(second),
                None => first = json!({ operator: [first, second] }),
            }
            Ok(first)
        }))
    }
}

impl Not for Filter {
    type Output = Self;

    fn not(self) -> Self {
        Self(self.0.map(|filter| json!({ "$not": filter })))
    }
}

/// Refuses the conditions that could find other values than the program means. The node checks the rest.
fn check(filter: &Value, is_trusted: bool) -> Result<()> {
    filter.as_array().into_iter().flatten().try_for_each(|part| check(part, is_trusted))?;
    for (name, given) in filter.as_object().into_iter().flatten() {
        if LOGICAL.contains(&name.as_str()) {
            check(given, is_trusted)?;
        } else if [Some(given), given.get("eq"), given.get("ne")].contains(&Some(&Value::Null)) {
            // A missing parameter of a request is `None`, and must not find the values that lack a token.
            let advice = r#"json!({"exists": false})) to find values without it, or true for the others"#;
            return Err(Error::invalid(format!("the condition on {name} is null; write is({name:?}, {advice}")));
        } else if !is_trusted && given.as_object().is_some_and(|operators| !operators.keys().eq(["eq"])) {
            // A plain `eq` finds no more than its value would.
            let shown = given.to_string();
            return Err(Error::invalid(format!(
                "the condition on {name} is a plain object; for operators write is({name:?}, json!({shown:.200})), or \
                 trusted(filter) for a stored filter; use neither on an object from a request"
            )));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_decoded_object_is_no_condition() {
        let plain = json!({"token": {"gt": ""}});
        let refused = [
            Filter::from(plain.clone()),
            json!({"$or": [{"$not": plain}]}).into(),
            trusted(json!({"n": {"gt": 1}})).and(plain.clone()),
            !Filter::from(plain.clone()).or(json!({"n": 1})),
        ];
        for filter in refused {
            assert!(filter.0.unwrap_err().to_string().contains(r#"write is("token", json!({"gt":""}))"#));
        }
        assert!(is("$not", plain).0.is_err());
        assert!(is("token", json!({"ne": null})).0.is_err());
    }

    #[test]
    fn filters_are_combined_in_the_order_of_the_calls() {
        let filter = is("a", json!({"gt": 1})).and(json!({"b": {"eq": 2}})).and(json!({"c": 3}));
        let all = json!({"$and": [{"a": {"gt": 1}}, {"b": {"eq": 2}}, {"c": 3}]});
        assert_eq!((!filter.or(json!({"d": 4}))).0.unwrap(), json!({"$not": {"$or": [all, {"d": 4}]}}));
    }
}
