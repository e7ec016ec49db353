//! The future that the traits in `ports` return.

use std::pin::Pin;

/// A boxed future. Unlike `async fn`, it lets a trait be used as a trait object.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;
