//! The frames and bodies of `docs/internals/binary-protocol.md`.
//!
//! ```text
//! length u32 | CRC-32 of the rest u32 | type u8 | flags u8 | zero u16 | request id u32 | a MessagePack array
//! ```
//!
//! A reply is read in place, field by field. No length in it causes an allocation, and no nesting causes recursion.

use std::time::{Duration, SystemTime};

use rmp::Marker;
use rmp::encode::{self, ByteBuf};

use crate::key::whole_key;
use crate::{Error, Key, Result, ToKey};

pub const PREAMBLE: [u8; 4] = [0xED, b'D', b'B', 1];
pub const HEADER_BYTES: usize = 16;
pub const GREETING_BYTES_MAX: usize = 64 * 1024;
const READ_BYTES: usize = 32 * 1024;
/// Most bodies fit into their first allocation.
const FIRST_BODY_BYTES: usize = 192;

macro_rules! numbers {
    ($module:ident: $($name:ident $number:literal),*) => {
        pub mod $module {
            $(pub const $name: u8 = $number;)*
        }
    };
}

numbers! { request: HELLO 1, PING 2, OPERATION 3, BATCH 4, SCAN 5, CREDIT 6, CANCEL 7, DROP_BUCKET 9, EMPTY_BUCKET 10,
    LIST_BUCKETS 11, DESCRIBE_BUCKET 12, OPEN_SESSION 13, CLOSE_SESSION 14, BEGIN 17, STEP 18, RANGE 19, LOCK 20,
    COMMIT 21, ROLLBACK 22, SETTLE 23, WATCH 33, SET_BUCKET 42, PROVE 45, FORCE_DROP_BUCKET 50, COUNT 56,
    CREATE_INDEX 57, DROP_INDEX 58, LIST_INDEXES 59, FIND 61, COUNT_FOUND 62, NEAREST 63, AGGREGATE 105, TOTALS 112
}
numbers! { operation: GET 1, PUT 4, DELETE 5, INCREMENT 6, EXPIRE 9, PERSIST 10, CHECK 11, CALL 12 }
numbers! { function: SUM 1, MIN 2, MAX 3, AVERAGE 4 }
numbers! { reply: WELCOME 129, DONE 131, ABSENT 132, VALUE 133, INTEGER 135, FLAG 136, RESULTS 137, PAGE 138,
    BUCKETS 139, SESSION 140, TOPOLOGY 141, ENTRIES 143, CHANGES 153, LIST 160, DOCUMENT 161, INDEXES 168, FOUND 170,
    COUNTED 171, NEIGHBOURS 172, AGGREGATED 175, TOTALED 176, ERROR 255
}

/// Builds a [`Body`] from its fields.
macro_rules! body {
    ($($field:expr),* $(,)?) => { $crate::wire::Body::default()$(.and(&$field))* };
}

/// The encoded items of an array, without its header. As a field, it is a nested array.
#[derive(Clone, Debug, Default)]
pub struct Body {
    bytes: ByteBuf,
    count: u32,
}

impl Body {
    pub fn and(mut self, field: &(impl Field + ?Sized)) -> Self {
        if self.count == 0 {
            self.bytes.as_mut_vec().reserve(FIRST_BODY_BYTES);
        }
        field.write(&mut self.bytes);
        self.count += 1;
        self
    }

    /// Appends the items of another body.
    pub fn then(mut self, more: &Body) -> Self {
        self.bytes.as_mut_vec().extend_from_slice(more.bytes.as_slice());
        self.count += more.count;
        self
    }

    pub fn of<F: Field>(items: impl IntoIterator<Item = F>) -> Self {
        items.into_iter().fold(Self::default(), |body, item| body.and(&item))
    }
}

pub trait Field {
    fn write(&self, out: &mut ByteBuf);
}

// Writing to memory cannot fail. A length beyond 32 bits is cut here, and `frame_bytes` then refuses the frame.
macro_rules! fields {
    ($($type:ty: |$value:ident, $out:ident| $write:expr;)*) => {$(
        impl Field for $type {
            fn write(&self, $out: &mut ByteBuf) {
                let $value = self;
                let _infallible = $write;
            }
        }
    )*};
}

fields! {
    u8: |value, out| encode::write_uint(out, u64::from(*value));
    u32: |value, out| encode::write_uint(out, u64::from(*value));
    u64: |value, out| encode::write_uint(out, *value);
    i64: |value, out| encode::write_sint(out, *value);
    bool: |value, out| encode::write_bool(out, *value);
    str: |value, out| encode::write_str(out, value);
    String: |value, out| encode::write_str(out, value);
    [u8]: |value, out| encode::write_bin(out, value);
    Vec<u8>: |value, out| encode::write_bin(out, value);
    Body: |value, out| encode::write_array_len(out, value.count).map(|_| {
        out.as_mut_vec().extend_from_slice(value.bytes.as_slice());
    });
}

impl<F: Field + ?Sized> Field for &F {
    fn write(&self, out: &mut ByteBuf) {
        (**self).write(out);
    }
}

impl<F: Field> Field for Option<F> {
    fn write(&self, out: &mut ByteBuf) {
        match self {
            Some(field) => field.write(out),
            None => out.as_mut_vec().push(Marker::Null.to_u8()),
        }
    }
}

/// The size of the frame of these parts. No request has more than 15 fields, so the header of its array is one byte.
pub fn frame_bytes(parts: &[&Body]) -> usize {
    HEADER_BYTES + 1 + parts.iter().map(|part| part.bytes.as_slice().len()).sum::<usize>()
}

/// Appends a frame whose fields are the items of all parts.
pub fn write_frame(out: &mut Vec<u8>, kind: u8, id: u32, parts: &[&Body]) {
    let start = out.len();
    out.extend_from_slice(&(frame_bytes(parts) as u32).to_le_bytes());
    out.extend_from_slice(&[0, 0, 0, 0, kind, 0, 0, 0]);
    out.extend_from_slice(&id.to_le_bytes());
    out.push(Marker::FixArray(parts.iter().map(|part| part.count as u8).sum()).to_u8());
    for part in parts {
        out.extend_from_slice(part.bytes.as_slice());
    }
    let checksum = crc32fast::hash(&out[start + 8..]);
    out[start + 4..start + 8].copy_from_slice(&checksum.to_le_bytes());
}

/// Cuts a stream into replies. Its buffer grows only with the bytes that have arrived.
pub struct Decoder {
    pub frame_bytes_max: usize,
    held: Vec<u8>,
    start: usize,
}

impl Decoder {
    pub fn new() -> Self {
        Self { frame_bytes_max: GREETING_BYTES_MAX, held: Vec::new(), start: 0 }
    }

    /// The buffer to which the next bytes are appended.
    pub fn space(&mut self) -> &mut Vec<u8> {
        self.held.drain(..std::mem::take(&mut self.start));
        self.held.shrink_to((4 * self.held.len()).max(8 * READ_BYTES));
        self.held.reserve(READ_BYTES);
        &mut self.held
    }

    /// The next whole frame, with the id of its request.
    pub fn next(&mut self) -> Result<Option<(u32, Reply)>> {
        let held = &self.held[self.start..];
        let Some(header) = held.first_chunk::<HEADER_BYTES>() else { return Ok(None) };
        let word = |at: usize| u32::from_le_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]]);
        let length = word(0) as usize;
        if !(HEADER_BYTES..=self.frame_bytes_max).contains(&length) {
            return Err(Error::protocol(
                "the answer is no frame of EnvelopeDB; check the port, and whether it has TLS",
            ));
        }
        let Some(frame) = held.get(..length) else { return Ok(None) };
        if crc32fast::hash(&frame[8..]) != word(4) || header[9..12] != [0, 0, 0] {
            return Err(Error::protocol("a frame of the node is damaged"));
        }
        self.start += length;
        Ok(Some((word(12), Reply { kind: header[8], body: frame[HEADER_BYTES..].to_vec() })))
    }
}

#[derive(Debug)]
pub struct Reply {
    pub kind: u8,
    pub body: Vec<u8>,
}

impl Reply {
    /// Turns the reply `error` into its error.
    pub fn checked(self) -> Result<Self> {
        if self.kind != reply::ERROR {
            return Ok(self);
        }
        let mut fields = self.expect(reply::ERROR)?;
        Err(Error::of_node(fields.text()?, fields.text()?, fields.int()?))
    }

    pub fn expect(&self, kind: u8) -> Result<Fields<'_>> {
        if self.kind != kind {
            return Err(Error::protocol(format!("the node answers with type {}, not {kind}", self.kind)));
        }
        Fields::of(&self.body)
    }

    /// Whether more replies to the same request follow.
    pub fn has_more(&self) -> Result<bool> {
        Ok(self.kind == reply::CHANGES || (self.kind == reply::PAGE && !self.expect(reply::PAGE)?.flag()?))
    }
}

fn malformed() -> Error {
    Error::protocol("a reply of the node is malformed")
}

/// The unread items of an array. A reader may leave items at the end, because later versions add fields.
pub struct Fields<'a> {
    rest: &'a [u8],
    left: u32,
}

impl<'a> Fields<'a> {
    fn of(mut rest: &'a [u8]) -> Result<Self> {
        let left = rmp::decode::read_array_len(&mut rest).map_err(|_| malformed())?;
        Ok(Self { rest, left })
    }

    pub fn is_over(&self) -> bool {
        self.left == 0
    }

    fn read<T, E>(&mut self, read: impl FnOnce(&mut &'a [u8]) -> Result<T, E>) -> Result<T> {
        self.left = self.left.checked_sub(1).ok_or_else(malformed)?;
        read(&mut self.rest).map_err(|_| malformed())
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8]> {
        self.rest.split_off(..length).ok_or_else(malformed)
    }

    pub fn int<T: TryFrom<i128>>(&mut self) -> Result<T> {
        T::try_from(self.read(rmp::decode::read_int::<i128, _>)?).map_err(|_| malformed())
    }

    pub fn float(&mut self) -> Result<f64> {
        match self.rest.first().copied().map(Marker::from_u8) {
            Some(Marker::F64) => self.read(rmp::decode::read_f64),
            Some(Marker::F32) => self.read(rmp::decode::read_f32).map(f64::from),
            _ => self.read(rmp::decode::read_int),
        }
    }

    pub fn flag(&mut self) -> Result<bool> {
        self.read(rmp::decode::read_bool)
    }

    pub fn bin(&mut self) -> Result<&'a [u8]> {
        let length = self.read(rmp::decode::read_bin_len)?;
        self.take(length as usize)
    }

    pub fn text(&mut self) -> Result<&'a str> {
        let length = self.read(rmp::decode::read_str_len)?;
        std::str::from_utf8(self.take(length as usize)?).map_err(|_| malformed())
    }

    /// An expiry in milliseconds since 1970, of which 0 means none.
    pub fn expiry(&mut self) -> Result<Option<SystemTime>> {
        match self.int()? {
            0 => Ok(None),
            ms => SystemTime::UNIX_EPOCH.checked_add(Duration::from_millis(ms)).map(Some).ok_or_else(malformed),
        }
    }

    /// A field that may be nil, or be missing at the end.
    pub fn optional<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T>) -> Result<Option<T>> {
        if self.is_over() {
            Ok(None)
        } else if self.rest.first() == Some(&Marker::Null.to_u8()) {
            self.read(rmp::decode::read_nil).map(|()| None)
        } else {
            read(self).map(Some)
        }
    }

    pub fn list(&mut self) -> Result<Fields<'a>> {
        Fields::of(self.skip()?)
    }

    /// Reads an array of arrays, with one call for each.
    pub fn rows<T>(&mut self, mut read: impl FnMut(&mut Fields<'a>) -> Result<T>) -> Result<Vec<T>> {
        self.items(|list| read(&mut list.list()?))
    }

    /// Reads an array. Each call must read one item.
    pub fn items<T>(&mut self, mut read: impl FnMut(&mut Fields<'a>) -> Result<T>) -> Result<Vec<T>> {
        let (mut list, mut items) = (self.list()?, Vec::new());
        while !list.is_over() {
            items.push(read(&mut list)?);
        }
        Ok(items)
    }

    /// The replies within the reply `results` or `list`.
    pub fn results(&mut self) -> Result<Vec<Reply>> {
        self.rows(|row| Ok(Reply { kind: row.int()?, body: row.skip()?.to_vec() }))
    }

    /// Passes one item with all that it contains, and returns its bytes.
    pub fn skip(&mut self) -> Result<&'a [u8]> {
        let (start, mut pending) = (self.rest, 1_u64);
        self.left = self.left.checked_sub(1).ok_or_else(malformed)?;
        while pending > 0 {
            let (bytes, items) = match Marker::from_u8(self.take(1)?[0]) {
                Marker::FixPos(_) | Marker::FixNeg(_) | Marker::Null | Marker::True | Marker::False => (0, 0),
                Marker::U8 | Marker::I8 => (1, 0),
                Marker::U16 | Marker::I16 => (2, 0),
                Marker::U32 | Marker::I32 | Marker::F32 => (4, 0),
                Marker::U64 | Marker::I64 | Marker::F64 => (8, 0),
                Marker::FixStr(length) => (length.into(), 0),
                Marker::Str8 | Marker::Bin8 => (self.length(1)?, 0),
                Marker::Str16 | Marker::Bin16 => (self.length(2)?, 0),
                Marker::Str32 | Marker::Bin32 => (self.length(4)?, 0),
                Marker::FixArray(count) => (0, count.into()),
                Marker::Array16 => (0, self.length(2)?),
                Marker::Array32 => (0, self.length(4)?),
                // The protocol has no maps and no extensions.
                _ => return Err(malformed()),
            };
            self.take(bytes as usize)?;
            pending = pending - 1 + u64::from(items);
        }
        Ok(&start[..start.len() - self.rest.len()])
    }

    fn length(&mut self, bytes: usize) -> Result<u32> {
        Ok(self.take(bytes)?.iter().fold(0, |length, byte| length << 8 | u32::from(*byte)))
    }
}

/// The largest integer that the protocol carries where it does not state 64 bits.
pub const INT_MAX: u64 = (1 << 53) - 1;

/// Whole milliseconds, rounded up.
pub fn milliseconds(duration: Duration) -> u64 {
    duration.as_nanos().div_ceil(1_000_000).min(INT_MAX.into()) as u64
}

pub fn expiry_after(ttl: Duration) -> Result<Body> {
    match milliseconds(ttl) {
        0 => Err(Error::invalid("a ttl is above 0")),
        // These are the milliseconds from 1970 to the years 2020 to 2049.
        1_600_000_000_001..2_500_000_000_000 => Err(Error::invalid("the ttl looks like a time; give a SystemTime")),
        ms => Ok(body![2_u8, ms]),
    }
}

pub fn expiry_at(time: SystemTime) -> Result<Body> {
    match milliseconds(time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default()) {
        0 => Err(Error::invalid("an expiry is after 1970")),
        // These are the seconds from 1970 to the years 2001 to 2286.
        1_000_000_001..10_000_000_000 => Err(Error::invalid("the expiry looks like seconds; use Duration::from_secs")),
        ms => Ok(body![3_u8, ms]),
    }
}

/// Reverses percent-encoding.
pub fn unescaped(text: &str) -> Option<String> {
    let mut pieces = text.split('%');
    let mut bytes = pieces.next()?.as_bytes().to_vec();
    for piece in pieces {
        let (digits, rest) = piece.split_at_checked(2).filter(|(digits, _)| !digits.starts_with('+'))?;
        bytes.push(u8::from_str_radix(digits, 16).ok()?);
        bytes.extend(rest.bytes());
    }
    String::from_utf8(bytes).ok()
}

/// An operation on a key.
#[derive(Debug)]
pub(crate) struct Operation {
    pub code: u8,
    pub key: Key,
    /// The fields that follow the key.
    pub fields: Body,
}

impl Operation {
    pub fn get(key: impl ToKey, is_versioned: bool) -> Result<Self> {
        Ok(Self { code: operation::GET, key: whole_key(key)?, fields: body![is_versioned] })
    }

    pub fn body(&self) -> Body {
        body![self.code, self.key.0].then(&self.fields)
    }
}
