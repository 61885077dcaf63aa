//! A minimal gRPC transport: length-prefixed messages over HTTP/2, with the status in the trailers
//! (<https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md>).

use super::endpoint::Endpoint;
use super::error::ApiError;
use bytes::{Buf, Bytes, BytesMut};
use http_body_util::BodyExt;
use percent_encoding::percent_decode;
use prost::Message;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderValue, TE};
use reqwest::{Body, RequestBuilder, Response};

/// Length of a message's prefix: a compression flag and a four-byte length.
const HEAD: usize = 5;

/// Returns the URL of an API method such as `KV/Range`.
pub(super) fn method_url(at: &Endpoint, method: &str) -> String {
    format!("{at}/etcdserverpb.{method}")
}

/// Sends a request, and returns the response with its body unread.
pub(super) async fn send_request(
    at: &Endpoint,
    call: RequestBuilder,
    question: impl Message,
) -> Result<Response, ApiError> {
    let question = question.encode_to_vec();
    let mut body = BytesMut::with_capacity(HEAD + question.len());
    // Requests are always small.
    let length = u32::try_from(question.len()).unwrap_or(u32::MAX);
    body.extend_from_slice(&[0]);
    body.extend_from_slice(&length.to_be_bytes());
    body.extend_from_slice(&question);
    let call = call.header(CONTENT_TYPE, "application/grpc");
    let call = call.header(TE, "trailers").body(body.freeze());
    let response = call
        .send()
        .await
        .map_err(|why| ApiError::unreachable_member(at, why))?;
    if response.status().is_success() {
        Ok(response)
    } else {
        Err(ApiError::invalid_response(
            at,
            response.status().to_string(),
        ))
    }
}

/// The stream of messages in a response.
pub(super) struct MessageStream {
    at: Endpoint,
    headers: HeaderMap,
    body: Body,
    arrived: BytesMut,
}

impl MessageStream {
    pub(super) fn of(at: &Endpoint, response: Response) -> Self {
        Self {
            at: at.clone(),
            headers: response.headers().clone(),
            body: Body::from(response),
            arrived: BytesMut::new(),
        }
    }

    /// Returns the next message, or `None` at the end of a successful response.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, ApiError> {
        loop {
            if let Some(message) = self.take_buffered()? {
                return Ok(Some(message));
            }
            let frame = match self.body.frame().await {
                Some(frame) => frame.map_err(|why| ApiError::unreachable_member(&self.at, why))?,
                // A trailers-only response has its status in the headers.
                None => return check_grpc_status(&self.at, &self.headers).map(|()| None),
            };
            match frame.into_data() {
                Ok(data) => self.arrived.extend_from_slice(&data),
                Err(frame) => {
                    let trailers = frame.into_trailers().unwrap_or_default();
                    return check_grpc_status(&self.at, &trailers).map(|()| None);
                }
            }
        }
    }

    /// Reads a response that consists of a single message.
    pub(super) async fn read_single<A: Message + Default>(mut self) -> Result<A, ApiError> {
        let Some(message) = self.next().await? else {
            return Err(ApiError::invalid_response(&self.at, "an empty response"));
        };
        // The trailers may still report an error.
        while self.next().await?.is_some() {}
        A::decode(message).map_err(|why| ApiError::invalid_response(&self.at, why))
    }

    /// Removes the first message from the buffer, if it is complete.
    fn take_buffered(&mut self) -> Result<Option<Bytes>, ApiError> {
        let [compressed, a, b, c, d, ..] = self.arrived[..] else {
            return Ok(None);
        };
        if compressed != 0 {
            return Err(ApiError::invalid_response(&self.at, "a compressed message"));
        }
        let length = u32::from_be_bytes([a, b, c, d]) as usize;
        if self.arrived.len() - HEAD < length {
            return Ok(None);
        }
        self.arrived.advance(HEAD);
        Ok(Some(self.arrived.split_to(length).freeze()))
    }
}

fn check_grpc_status(at: &Endpoint, headers: &HeaderMap) -> Result<(), ApiError> {
    let output = |name| headers.get(name).map(HeaderValue::as_bytes);
    match output("grpc-status") {
        Some(b"0") => Ok(()),
        Some(_) => Err(ApiError::Refused {
            at: at.clone(),
            why: percent_decode(output("grpc-message").unwrap_or_default())
                .decode_utf8_lossy()
                .into_owned(),
        }),
        None => Err(ApiError::invalid_response(at, "a truncated response")),
    }
}
