//! Keys, and the encoding of tuples that all clients share: that of FoundationDB, with five types.

use std::fmt;

use crate::{Error, Result};

/// It follows a zero byte within a part, and is above every tag.
pub(crate) const ESCAPE: u8 = 0xFF;
const BYTES: u8 = 0x01;
const TEXT: u8 = 0x02;
const LONG_NEGATIVE: u8 = 0x0B;
const ZERO: u8 = 0x14;
const LONG_POSITIVE: u8 = 0x1D;
const NUMBER: u8 = 0x21;
const FALSE: u8 = 0x26;
const TRUE: u8 = 0x27;
const SIGN: u64 = 1 << 63;

/// The bytes of a stored key.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key(pub(crate) Vec<u8>);

impl Key {
    /// The bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// The text, or an error if the key is not UTF-8.
    pub fn to_str(&self) -> Result<&str> {
        std::str::from_utf8(&self.0).map_err(|_| Error::invalid(format!("the key {self:.100} is not UTF-8")))
    }

    /// The parts, or an error if the key is not a tuple.
    pub fn to_tuple(&self) -> Result<Vec<Part>> {
        let mut rest = &self.0[..];
        let parts: Vec<Part> = std::iter::from_fn(|| Part::read(&mut rest)).collect();
        // The comparison also refuses parts that are cut, and forms that no client writes.
        if parts.to_key().is_ok_and(|key| key == *self) {
            return Ok(parts);
        }
        Err(Error::invalid(format!("the key {self:.100} is not a tuple, or has an integer beyond 128 bits")))
    }
}

impl fmt::Display for Key {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.pad(&String::from_utf8_lossy(&self.0))
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "b\"{}\"", self.0.escape_ascii())
    }
}

/// A key, a prefix or a bound: text, bytes, or a tuple such as `("orders", 2026)`. Tuples sort part by part.
pub trait ToKey {
    /// A tuple as a prefix matches only whole parts.
    const IS_TUPLE: bool = false;

    /// The bytes that are stored.
    fn to_key(&self) -> Result<Key>;
}

pub(crate) fn whole_key<K: ToKey>(key: K) -> Result<Key> {
    match key.to_key()? {
        key if K::IS_TUPLE && key.0.is_empty() => Err(Error::invalid("a tuple that is a key has at least one part")),
        key => Ok(key),
    }
}

impl<K: ToKey + ?Sized> ToKey for &K {
    const IS_TUPLE: bool = K::IS_TUPLE;

    fn to_key(&self) -> Result<Key> {
        (**self).to_key()
    }
}

impl ToKey for Key {
    fn to_key(&self) -> Result<Key> {
        Ok(self.clone())
    }
}

macro_rules! keys_of_bytes {
    ($($type:ty $(where $length:ident)?),*) => {$(
        impl$(<const $length: usize>)? ToKey for $type {
            fn to_key(&self) -> Result<Key> {
                Ok(Key(AsRef::<[u8]>::as_ref(self).to_vec()))
            }
        }
    )*};
}

keys_of_bytes!(str, String, [u8], Vec<u8>, [u8; N] where N);

impl ToKey for [Part] {
    const IS_TUPLE: bool = true;

    fn to_key(&self) -> Result<Key> {
        let mut out = Vec::new();
        self.iter().try_for_each(|part| part.write(&mut out))?;
        Ok(Key(out))
    }
}

impl ToKey for Vec<Part> {
    const IS_TUPLE: bool = true;

    fn to_key(&self) -> Result<Key> {
        self[..].to_key()
    }
}

macro_rules! keys_of_tuples {
    ($(($($name:ident $at:tt)*))*) => {$(
        impl<$($name: ToPart),*> ToKey for ($($name,)*) {
            const IS_TUPLE: bool = true;

            fn to_key(&self) -> Result<Key> {
                [$(self.$at.to_part()?),*][..].to_key()
            }
        }
    )*};
}

keys_of_tuples!((A 0) (A 0 B 1) (A 0 B 1 C 2) (A 0 B 1 C 2 D 3) (A 0 B 1 C 2 D 3 E 4) (A 0 B 1 C 2 D 3 E 4 F 5));

/// A part of a tuple. The variants are in the order in which they sort.
#[derive(Clone, Debug, PartialEq, PartialOrd)]
pub enum Part {
    /// Bytes.
    Bytes(Vec<u8>),
    /// Text.
    Text(String),
    /// An integer that is stored like a bigint of JavaScript. It is another key than the same `Number`.
    BigInt(i128),
    /// A number. Integer types become this, so that `("orders", 2026)` is the same key in every language.
    Number(f64),
    /// A boolean.
    Bool(bool),
}

impl Part {
    fn write(&self, out: &mut Vec<u8>) -> Result<()> {
        match self {
            Self::Bytes(bytes) => write_escaped(BYTES, bytes, out),
            Self::Text(text) => write_escaped(TEXT, text.as_bytes(), out),
            Self::BigInt(value) => {
                let magnitude = value.unsigned_abs();
                let (size, mask) = (16 - magnitude.leading_zeros() as u8 / 8, if *value < 0 { 0xFF } else { 0 });
                match (*value < 0, size > 8) {
                    (false, false) => out.push(ZERO + size),
                    (true, false) => out.push(ZERO - size),
                    (false, true) => out.extend([LONG_POSITIVE, size]),
                    (true, true) => out.extend([LONG_NEGATIVE, !size]),
                }
                out.extend(magnitude.to_be_bytes()[16 - usize::from(size)..].iter().map(|byte| byte ^ mask));
            }
            Self::Number(number) if number.is_nan() => return Err(Error::invalid("NaN cannot be a part of a tuple")),
            Self::Number(number) => {
                // The addition turns -0 into 0.
                let bits = (number + 0.0).to_bits();
                out.push(NUMBER);
                out.extend(if bits & SIGN == 0 { bits ^ SIGN } else { !bits }.to_be_bytes());
            }
            Self::Bool(flag) => out.push(if *flag { TRUE } else { FALSE }),
        }
        Ok(())
    }

    fn read(rest: &mut &[u8]) -> Option<Self> {
        Some(match *rest.split_off_first()? {
            BYTES => Self::Bytes(read_escaped(rest)?),
            TEXT => Self::Text(String::from_utf8(read_escaped(rest)?).ok()?),
            tag @ LONG_NEGATIVE..=LONG_POSITIVE => {
                let mask = if tag < ZERO { 0xFF } else { 0 };
                let size = if tag.abs_diff(ZERO) > 8 { rest.split_off_first()? ^ mask } else { tag.abs_diff(ZERO) };
                let bytes = rest.split_off(..usize::from(size))?;
                let magnitude = bytes.iter().fold(0, |sum, byte| sum << 8 | u128::from(byte ^ mask));
                Self::BigInt(if tag < ZERO {
                    0_i128.checked_sub_unsigned(magnitude)?
                } else {
                    magnitude.try_into().ok()?
                })
            }
            NUMBER => {
                let bits = u64::from_be_bytes(rest.split_off(..8)?.try_into().ok()?);
                Self::Number(f64::from_bits(if bits & SIGN == 0 { !bits } else { bits ^ SIGN }))
            }
            tag @ (FALSE | TRUE) => Self::Bool(tag == TRUE),
            _ => return None,
        })
    }
}

fn write_escaped(tag: u8, bytes: &[u8], out: &mut Vec<u8>) {
    out.push(tag);
    for &byte in bytes {
        out.push(byte);
        out.extend((byte == 0).then_some(ESCAPE));
    }
    out.push(0);
}

fn read_escaped(rest: &mut &[u8]) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    loop {
        let byte = *rest.split_off_first()?;
        if byte == 0 {
            let Some(after) = rest.strip_prefix(&[ESCAPE]) else { return Some(bytes) };
            *rest = after;
        }
        bytes.push(byte);
    }
}

/// A value that can be a part of a tuple.
pub trait ToPart {
    /// The part. An integer beyond ±2^53 is refused, because a number cannot hold it.
    fn to_part(&self) -> Result<Part>;
}

impl<P: ToPart + ?Sized> ToPart for &P {
    fn to_part(&self) -> Result<Part> {
        (**self).to_part()
    }
}

impl<const N: usize> ToPart for [u8; N] {
    fn to_part(&self) -> Result<Part> {
        self[..].to_part()
    }
}

macro_rules! parts {
    ($($($type:ty),* => $convert:expr;)*) => {$($(
        impl ToPart for $type {
            fn to_part(&self) -> Result<Part> {
                let convert: fn(&Self) -> Result<Part> = $convert;
                convert(self)
            }
        }
    )*)*};
}

parts! {
    Part => |part| Ok(part.clone());
    str, String => |text| Ok(Part::Text(text.to_owned()));
    [u8], Vec<u8> => |bytes| Ok(Part::Bytes(bytes.to_vec()));
    bool => |flag| Ok(Part::Bool(*flag));
    u8, u16, u32, i8, i16, i32, f32 => |number| Ok(Part::Number(f64::from(*number)));
    f64 => |number| Ok(Part::Number(*number));
    u64, i64, usize, isize => |number| exact(*number as i128);
}

fn exact(number: i128) -> Result<Part> {
    if number.unsigned_abs() > 1 << 53 {
        return Err(Error::invalid("an integer in a tuple lies within ±2^53; use Part::BigInt for all of its values"));
    }
    Ok(Part::Number(number as f64))
}
