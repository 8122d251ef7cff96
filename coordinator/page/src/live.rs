//! Keeps an open view up to date with Server-Sent Events.
//!
//! | event | data |
//! | --- | --- |
//! | `part` | the HTML of a part that has changed |
//! | `beat` | a peer has answered |
//! | `lost` | why no peer answers |

use std::collections::HashMap;
use std::convert::Infallible;
use std::time::Duration;

use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse as _, Response};
use rollcall_proto::v1;
use tokio::time::{sleep, timeout};

use crate::route::Route;
use crate::{Site, views};

/// A peer sends a view at least every two seconds. After this silence, another peer is tried.
const SILENCE: Duration = Duration::from_millis(3_500);

/// The pause before the next peer is tried: after a broken stream, and after a peer that can't help.
const PAUSE_AFTER_LOSS: Duration = Duration::from_millis(100);
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(1);

/// Runs until the browser closes the connection.
pub fn events(site: Site, route: Route, request: v1::ViewRequest) -> Response {
    let event = |name: &str, data: &str| Ok::<_, Infallible>(Event::default().event(name).data(data.replace('\r', "")));
    let events = async_stream::stream! {
        let (mut shown, mut revision) = (HashMap::new(), 0);
        let mut current_at = None;
        loop {
            let mut pause = PAUSE_AFTER_FAILURE;
            match site.api.watch(request.clone()).await {
                Err(problem) => yield event("lost", &problem.text),
                Ok(mut stream) => while let Ok(Ok(Some(mut view))) = timeout(SILENCE, stream.message()).await {
                    // A peer without a leader may know less than the one before it.
                    if view.current || view.revision >= revision {
                        revision = view.revision;
                        // The time that the page shows must not go back and forth between peers without a leader.
                        let known = current_at.filter(|_| !view.current).into_iter().chain(view.current_at);
                        current_at = known.max_by_key(|at: &prost_types::Timestamp| at.seconds);
                        view.current_at = current_at;
                        for (id, html) in views::live_parts(&route, &view, site.has_actions()) {
                            if shown.get(id) != Some(&html) {
                                yield event("part", &html);
                                shown.insert(id, html);
                            }
                        }
                        yield event("beat", "ok");
                    }
                    pause = if view.current { PAUSE_AFTER_LOSS } else { PAUSE_AFTER_FAILURE };
                    if !view.current {
                        break;
                    }
                },
            }
            site.api.prefer_another_peer();
            sleep(pause).await;
        }
    };
    // nginx would otherwise hold the events back.
    ([("x-accel-buffering", "no")], Sse::new(events)).into_response()
}
