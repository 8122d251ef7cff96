//! A call without the types of its messages, so that all calls share one copy of the retry loop.

use std::pin::Pin;

use tonic::metadata::MetadataMap;
use tonic::transport::Channel;
use tonic::{Extensions, Request, Response, Status};

use super::request::ApiRequest;

/// Yields the headers of a response.
type Sending<'a> = Pin<Box<dyn Future<Output = Result<MetadataMap, Status>> + 'a>>;

/// A request that can be sent several times, and that keeps its response.
pub trait Call {
    fn request(&mut self) -> &mut dyn ApiRequest;

    /// Sends the request with these headers.
    fn send(&mut self, channel: Channel, headers: MetadataMap) -> Sending<'_>;
}

/// A request, the method that takes it, and the response once there is one.
pub struct TypedCall<Req, Res, Method> {
    request: Req,
    method: Method,
    response: Option<Res>,
}

impl<Req, Res, Method> TypedCall<Req, Res, Method> {
    pub fn new(request: Req, method: Method) -> Self {
        Self { request, method, response: None }
    }

    /// Panics unless [`Call::send`] has succeeded.
    pub fn into_response(self) -> Res {
        self.response.expect("a call that has succeeded has a response")
    }
}

impl<Req, Res, Method> Call for TypedCall<Req, Res, Method>
where
    Req: ApiRequest + Clone,
    Method: AsyncFn(Channel, Request<Req>) -> Result<Response<Res>, Status>,
{
    fn request(&mut self) -> &mut dyn ApiRequest {
        &mut self.request
    }

    fn send(&mut self, channel: Channel, headers: MetadataMap) -> Sending<'_> {
        let request = Request::from_parts(headers, Extensions::new(), self.request.clone());
        Box::pin(async move {
            let (headers, response, _) = (self.method)(channel, request).await?.into_parts();
            self.response = Some(response);
            Ok(headers)
        })
    }
}
