//! Caches each broker's list of consumer groups. The list can be large, so the checks of all
//! subscriptions share it.

use std::collections::HashMap;
use std::time::Duration;

use cheetah_string::CheetahString;
use parking_lot::Mutex;
use serde_json::Value;
use tokio::time::Instant;

/// How long a list is used. This is less than the time between two checks of a subscription, so
/// each round of checks reads a new list.
const MAX_AGE: Duration = Duration::from_secs(10);

/// Each group's name, with its entry in the broker's `forbiddenTable`. The entry has the
/// permissions that the group is denied, by topic. It is `Null` if there are none.
pub(crate) type GroupList = HashMap<String, Value>;

pub(crate) fn parse(response: &Value) -> GroupList {
    let groups = response.get("subscriptionGroupTable").and_then(Value::as_object);
    let forbidden = |group: &str| response.get("forbiddenTable")?.get(group).cloned();
    let names = groups.into_iter().flat_map(|groups| groups.keys());
    names.map(|group| (group.clone(), forbidden(group).unwrap_or_default())).collect()
}

/// The last list of each broker.
#[derive(Default)]
pub(crate) struct GroupListCache(Mutex<HashMap<CheetahString, (Instant, GroupList)>>);

impl GroupListCache {
    /// The group's entry in `forbiddenTable`. `None` if the cached list is too old, or doesn't have
    /// the group.
    pub(crate) fn get(&self, broker: &CheetahString, group: &str) -> Option<Value> {
        let lists = self.0.lock();
        let (_, list) = lists.get(broker).filter(|(read_at, _)| read_at.elapsed() < MAX_AGE)?;
        list.get(group).cloned()
    }

    pub(crate) fn insert(&self, broker: CheetahString, list: GroupList) {
        self.0.lock().insert(broker, (Instant::now(), list));
    }
}
