use super::*;

const MIB: u64 = 1 << 20;

/// Creates the accounts of a host with 1,000 MiB. Each inner list is a tenant, and has the sizes of
/// its calls in MiB, the oldest first.
///
/// On this host, the tenants' equal shares add up to 700 MiB. Calls are aborted above 800 MiB, and
/// a process is killed above 850 MiB. A tenant "pays" when one of its calls is aborted.
fn accounts(tenants: &[&[u64]]) -> Accounts {
    let mut accounts = Accounts::new(1_000 * MIB);
    for (tenant, calls) in tenants.iter().enumerate() {
        for mib in *calls {
            let abort = Some(AbortSignal::for_call());
            let entry = Entry { tenant, bytes: mib * MIB, in_host: 0, abort };
            accounts.insert(accounts.entries.len() as u64, entry);
        }
    }
    accounts
}

/// A request for memory, by a version that already has this many instances.
fn request(tenant: usize, mib: u64, instances: usize) -> Request {
    Request { tenant, bytes: mib * MIB, instances }
}

/// Aborts calls until enough memory will be free. Returns the tenant and the size in MiB of each
/// aborted call, in the order of the aborts.
fn make_room(accounts: &Accounts, asker: Option<usize>) -> Vec<(usize, u64)> {
    let mut aborted = Vec::new();
    while let Some(victim) =
        accounts.who_must_pay(asker).into_iter().find_map(|it| accounts.choose_victim(it))
    {
        victim.abort(String::new());
        let is_victim =
            |it: &&Entry| it.abort.as_ref().unwrap().start_order() == victim.start_order();
        let entry = accounts.entries.values().find(is_victim).unwrap();
        aborted.push((entry.tenant, entry.bytes / MIB));
    }
    aborted
}

#[test]
fn a_tenant_may_borrow_what_is_free() {
    let accounts = accounts(&[&[600], &[10]]);
    assert!(accounts.admits(request(0, 80, 1)));
    assert!(!accounts.admits(request(0, 90, 1)));
    assert!(accounts.admits(request(0, 180, 0)), "the first instance of another handler");
}

#[test]
fn a_tenant_within_its_share_never_waits_and_never_pays() {
    assert!(accounts(&[&[790]]).admits(request(1, 340, 5)));

    let accounts = accounts(&[&[200, 201, 202], &[340]]);
    assert_eq!(make_room(&accounts, Some(1)), [(0, 202)]);
    assert!(accounts.is_waiting_for_aborts());
}

#[test]
fn a_tenant_above_its_share_pays_for_its_own_growth() {
    let accounts = accounts(&[&[450], &[180, 190]]);
    assert_eq!(make_room(&accounts, Some(1)), [(1, 190)]);
}

#[test]
fn small_calls_are_spared() {
    let accounts = accounts(&[&[300, 301, 302, 2]]);
    assert_eq!(make_room(&accounts, Some(0)), [(0, 302)]);
}

#[test]
fn memory_that_nobody_asked_for_counts_as_its_tenants() {
    let mut accounts = accounts(&[&[2], &[300]]);
    accounts.set_measured(0, &[(0, 540 * MIB), (1, 300 * MIB)].into());
    assert_eq!(make_room(&accounts, None), [(0, 2)]);
    assert_eq!((accounts.above_share(), accounts.headroom()), (vec![0], Some(10 * MIB)));
}

#[test]
fn a_grant_counts_before_it_is_measured_and_then_only_once() {
    let mut accounts = accounts(&[&[100]]);
    accounts.set_measured(0, &[(0, 150 * MIB)].into());
    accounts.update(0, |entry| entry.bytes += 200 * MIB);
    assert_eq!(accounts.total(), 350 * MIB);

    accounts.set_measured(0, &[(0, 350 * MIB)].into());
    assert_eq!(accounts.total(), 350 * MIB);
}

#[test]
fn what_the_host_holds_for_a_tenant_does_not_shrink_the_others_shares() {
    let mut accounts = accounts(&[&[500], &[10]]);
    accounts.update(0, |entry| entry.in_host = 500 * MIB);
    accounts.set_measured(540 * MIB, &HashMap::new());
    assert_eq!((accounts.share(1), accounts.above_share()), (330 * MIB, vec![0]));
}

#[test]
fn a_large_host_process_is_named_and_still_runs_some_calls() {
    let mut accounts = accounts(&[&[10]]);
    accounts.set_measured(820 * MIB, &HashMap::new());
    assert!(accounts.admits(request(0, 10, 1)) && !accounts.admits(request(0, 50, 1)));
    assert_eq!(make_room(&accounts, Some(0)), []);
    assert!(accounts.explain_shortage(0).contains("own process uses 820 of 1000MiB"));
}

#[test]
fn a_call_that_can_never_fit_is_named() {
    let cause = accounts(&[&[2, 900]]).explain_shortage(0);
    assert!(cause.starts_with("one call needs 900MiB, but all tenants together can have only 800"));
}

#[test]
fn the_smaller_tenant_and_the_smaller_version_go_first() {
    let mut accounts = accounts(&[&[400], &[260]]);
    accounts.waiting.insert(100, request(1, 100, 3));
    assert!(!accounts.admits(request(0, 1, 9)) && accounts.should_make_room(0, 9));

    accounts.waiting.insert(100, request(0, 100, 3));
    assert!(!accounts.admits(request(0, 1, 9)) && accounts.admits(request(0, 1, 2)));
    assert!(accounts.should_make_room(0, 9) && !accounts.should_make_room(0, 4));
    assert!(!accounts.should_make_room(1, 9), "it is within its share");
}

#[test]
fn a_call_never_waits_for_more_than_can_become_free() {
    let accounts = accounts(&[&[229], &[229]]);
    let largest = Request { tenant: 2, bytes: accounts.max_start(2), instances: 0 };
    assert_eq!(largest.bytes / MIB, 333);
    assert!(accounts.admits(largest));
}

#[test]
fn a_waiting_tenant_has_a_share_so_that_the_others_leave_room_for_it() {
    let mut accounts = accounts(&[&[300], &[300]]);
    assert!(accounts.admits(request(0, 10, 1)));
    accounts.waiting.insert(100, request(2, 300, 0));
    assert!(!accounts.admits(request(0, 10, 1)));
}

#[test]
fn a_repeated_call_is_aborted_last() {
    let mut accounts = accounts(&[&[100, 101, 610]]);
    accounts.update(2, |entry| entry.abort = Some(AbortSignal::for_repeated_call()));
    assert_eq!(make_room(&accounts, Some(0)), [(0, 101)]);
}

#[test]
fn a_worker_is_killed_only_if_the_aborted_calls_can_not_free_enough() {
    let mut accounts = accounts(&[&[400, 401, 60]]);
    accounts.set_measured(0, &[(0, 870 * MIB)].into());
    assert_eq!(accounts.headroom(), None);
    make_room(&accounts, None);
    assert_eq!(accounts.headroom(), Some(0));

    accounts.set_measured(0, &[(0, 960 * MIB)].into());
    assert_eq!(accounts.headroom(), None);
}

#[test]
fn a_worker_gets_a_moment_to_free_an_instance_that_the_host_has_dropped() {
    let mut accounts = accounts(&[&[400, 350, 60]]);
    accounts.end(2);
    accounts.set_measured(0, &[(0, 890 * MIB)].into());
    assert_eq!(accounts.headroom(), Some(0));
}
