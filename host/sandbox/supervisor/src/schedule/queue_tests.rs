use super::*;

/// Creates a queue with `capacity` slots, each of which allows one instance. `limits` has each
/// tenant's weight and its maximum number of slots.
fn queue(capacity: usize, limits: &[(u32, usize)]) -> FairQueue<usize> {
    let mut queue = FairQueue::new(capacity);
    for (tenant, (weight, max_slots)) in limits.iter().enumerate() {
        queue.set_tenant(tenant, *weight, *max_slots);
    }
    queue
}

/// Gives slots to all calls that can have one now, and returns the values that they were queued
/// with.
fn grant_all(queue: &mut FairQueue<usize>) -> Vec<usize> {
    std::iter::from_fn(|| queue.grant_next()).collect()
}

#[test]
fn a_free_slot_is_granted_immediately_up_to_the_tenants_limit() {
    let mut queue = queue(3, &[(100, 2), (100, 2)]);
    assert!(queue.try_acquire(0) && queue.try_acquire(0));
    assert!(!queue.try_acquire(0), "the tenant's limit");
    assert_eq!(queue.limited_by(0), LimitedBy::Tenant);
    assert!(queue.try_acquire(1));
    assert!(!queue.try_acquire(1), "the host's limit");
    assert_eq!(queue.limited_by(1), LimitedBy::Host);
    assert_eq!(queue.limited_by(0), LimitedBy::Tenant, "another tenant's slot wouldn't help");
    assert_eq!((queue.held(0), queue.held(1)), (2, 1));
}

#[test]
fn calls_of_a_tenant_go_in_order_of_arrival() {
    let mut queue = queue(1, &[(100, 1)]);
    assert!(queue.try_acquire(0));
    let tickets: Vec<u64> = (10..13).map(|call| queue.enqueue(0, call)).collect();
    assert!(queue.cancel(0, tickets[1]), "it waited");
    assert!(!queue.cancel(0, tickets[1]), "it is gone");
    queue.release(0);
    assert!(!queue.try_acquire(0), "waiting calls go first");
    assert_eq!(grant_all(&mut queue), [10]);
    assert!(!queue.cancel(0, tickets[0]), "it was given a slot");
    queue.release(0);
    assert_eq!(grant_all(&mut queue), [12]);
    assert_eq!((queue.held(0), queue.waiting(0)), (1, 0));
}

#[test]
fn the_tenant_with_fewer_instances_by_weight_goes_first() {
    for (weights, expected) in [([100, 100], vec![1, 1]), ([400, 100], vec![0, 1])] {
        let limits = [(weights[0], 9), (weights[1], 9), (100, 9)];
        let mut queue = queue(4, &limits);
        // The first tenant holds two slots, the second none, the third two.
        for tenant in [0, 0, 2, 2] {
            assert!(queue.try_acquire(tenant));
        }
        queue.enqueue(0, 0);
        queue.enqueue(1, 1);
        queue.enqueue(1, 1);
        // The third tenant releases its slots. The second tenant gets the first of them. With
        // weight 400, the first tenant's two slots count as half a slot, so it gets the other.
        let mut order = Vec::new();
        for _ in 0..2 {
            queue.release(2);
            order.extend(grant_all(&mut queue));
        }
        let first: Vec<usize> = order.into_iter().collect();
        assert_eq!(first.len(), 2);
        assert_eq!(first[0], 1, "the tenant without slots goes first");
        assert_eq!(first[1], expected[0], "{weights:?}");
    }
}

#[test]
fn with_equal_usage_the_oldest_call_goes_first() {
    let mut queue = queue(1, &[(100, 1); 4]);
    assert!(queue.try_acquire(3));
    let mut turns = Vec::new();
    for tenant in [2, 0, 1] {
        queue.enqueue(tenant, tenant);
    }
    let mut holder = 3;
    for _ in 0..8 {
        queue.release(holder);
        queue.enqueue(holder, holder);
        holder = grant_all(&mut queue)[0];
        turns.push(holder);
    }
    assert_eq!(turns, [2, 0, 1, 3, 2, 0, 1, 3]);
}

#[test]
fn new_limits_apply_to_waiting_calls() {
    let mut queue = queue(8, &[(100, 1)]);
    assert!(queue.try_acquire(0));
    for call in 0..4 {
        queue.enqueue(0, call);
    }
    assert_eq!(grant_all(&mut queue), Vec::<usize>::new());
    queue.set_tenant(0, 100, 4);
    assert_eq!(grant_all(&mut queue), [0, 1, 2]);
    assert!(queue.is_contended(0));
}

/// After any sequence of operations, no slot is lost or given twice, and no call waits for a free
/// slot.
#[test]
fn no_slot_is_lost_or_granted_twice() {
    let limits: Vec<(u32, usize)> = (0..50).map(|n| (1 + n * 7, 1 + n as usize % 5)).collect();
    let mut queue = queue(16, &limits);
    let mut waiting: Vec<(usize, u64)> = Vec::new();
    let mut held = vec![0_usize; limits.len()];
    let mut random = 0x2545_f491_4f6c_dd1d_u64;
    let mut random_below = |below: usize| {
        // Xorshift, so that every run has the same sequence.
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        (random % below as u64) as usize
    };
    for _ in 0..20_000 {
        let tenant = random_below(limits.len());
        match random_below(4) {
            0 if queue.try_acquire(tenant) => held[tenant] += 1,
            0 | 1 => waiting.push((tenant, queue.enqueue(tenant, tenant))),
            2 if held[tenant] > 0 => {
                queue.release(tenant);
                held[tenant] -= 1;
            }
            _ if !waiting.is_empty() => {
                let (tenant, ticket) = waiting.swap_remove(random_below(waiting.len()));
                assert!(queue.cancel(tenant, ticket));
            }
            _ => {}
        }
        grant_all(&mut queue).into_iter().for_each(|tenant| held[tenant] += 1);
        waiting.retain(|(tenant, ticket)| queue.waiter(*tenant, *ticket).is_some());
        assert!(held.iter().sum::<usize>() <= 16);
        for (tenant, (_, max_slots)) in limits.iter().enumerate() {
            assert!(held[tenant] <= *max_slots && held[tenant] == queue.held(tenant));
            let has_free_slot = held.iter().sum::<usize>() < 16 && held[tenant] < *max_slots;
            assert!(
                !has_free_slot || queue.waiting(tenant) == 0,
                "tenant {tenant} waits for a free slot"
            );
        }
    }
}
