//! The conversion between values and their stored bytes.

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::finite::Finite;
use crate::{Code, Error, Key, Result, Retry};

/// A codec that can store a `T`.
pub trait Encode<T: ?Sized> {
    /// The bytes that are stored.
    fn encode(value: &T) -> Result<Vec<u8>>;
}

/// A codec that can read a `T`.
pub trait Decode<T> {
    /// The value of the stored bytes.
    fn decode(stored: Vec<u8>) -> Result<T>;
}

/// The default codec, which stores any type of serde as JSON. It refuses NaN and infinity.
#[derive(Debug)]
pub enum Json {}

impl<T: Serialize + ?Sized> Encode<T> for Json {
    fn encode(value: &T) -> Result<Vec<u8>> {
        let refusal = |cause| Error::invalid(format!("JSON cannot hold the value: {cause}"));
        let stored = serde_json::to_vec(value).map_err(refusal)?;
        if stored.windows(4).any(|text| text == b"null") {
            value.serialize(Finite).map_err(refusal)?;
        }
        Ok(stored)
    }
}

impl<T: DeserializeOwned> Decode<T> for Json {
    fn decode(stored: Vec<u8>) -> Result<T> {
        serde_json::from_slice(&stored).map_err(|cause| match cause.is_data() {
            true => Error::invalid(format!("the value does not fit {}: {cause}", std::any::type_name::<T>())),
            false => Error::new(Code::NotJson, Retry::Never, format!("the value is not JSON: {cause}")),
        })
    }
}

/// The codec that stores text and bytes unchanged, and reads them as `String` or `Vec<u8>`.
#[derive(Debug)]
pub enum Raw {}

impl<T: AsRef<[u8]> + ?Sized> Encode<T> for Raw {
    fn encode(value: &T) -> Result<Vec<u8>> {
        Ok(value.as_ref().to_vec())
    }
}

impl Decode<Vec<u8>> for Raw {
    fn decode(stored: Vec<u8>) -> Result<Vec<u8>> {
        Ok(stored)
    }
}

impl Decode<String> for Raw {
    fn decode(stored: Vec<u8>) -> Result<String> {
        String::from_utf8(stored).map_err(|_| Error::invalid("the value is not UTF-8"))
    }
}

/// Decodes a value, and names its key in an error.
pub(crate) fn decode<C: Decode<T>, T>(key: &Key, stored: Vec<u8>) -> Result<T> {
    C::decode(stored).map_err(|error| {
        let (retry, message) = (error.retry(), format!("{}; the key is {key:.100}", error.message()));
        error.restated(retry, message)
    })
}
