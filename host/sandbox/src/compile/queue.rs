//! A fair queue: takes one job of each tenant in turn, however many each has.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

#[derive(Debug)]
pub(crate) struct RoundRobin<T> {
    max_per_tenant: usize,
    waiting: HashMap<Arc<str>, VecDeque<T>>,
    /// The tenants with waiting jobs, in the order of their turns.
    order: VecDeque<Arc<str>>,
}

impl<T> RoundRobin<T> {
    /// Creates an empty queue for at most `max_per_tenant` jobs per tenant.
    pub(crate) fn new(max_per_tenant: usize) -> Self {
        Self { max_per_tenant, waiting: HashMap::new(), order: VecDeque::new() }
    }

    /// Queues a job. Returns it if too many jobs of the tenant are waiting.
    pub(crate) fn push(&mut self, tenant: &Arc<str>, job: T) -> Result<(), T> {
        let waiting = self.waiting.entry(tenant.clone()).or_default();
        if waiting.len() >= self.max_per_tenant {
            return Err(job);
        }
        if waiting.is_empty() {
            self.order.push_back(tenant.clone());
        }
        waiting.push_back(job);
        Ok(())
    }

    pub(crate) fn pop(&mut self) -> Option<T> {
        let tenant = self.order.pop_front()?;
        let waiting = self.waiting.get_mut(&tenant)?;
        let job = waiting.pop_front();
        if waiting.is_empty() {
            self.waiting.remove(&tenant);
        } else {
            self.order.push_back(tenant);
        }
        job
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_jobs_of_one_tenant_do_not_delay_another() {
        let (many, one): (Arc<str>, Arc<str>) = ("many".into(), "one".into());
        let mut queue = RoundRobin::new(100);
        for n in 0..100 {
            queue.push(&many, n).unwrap();
        }
        queue.push(&one, 1_000).unwrap();
        assert_eq!(queue.push(&many, 100), Err(100));
        assert_eq!([queue.pop(), queue.pop(), queue.pop()], [Some(0), Some(1_000), Some(1)]);
        queue.push(&one, 1_001).unwrap();
        let rest: Vec<_> = std::iter::from_fn(|| queue.pop()).collect();
        assert_eq!(rest.len(), 99);
        assert_eq!(rest[..3], [2, 1_001, 3]);
        assert!(queue.waiting.is_empty() && queue.order.is_empty());
    }
}
