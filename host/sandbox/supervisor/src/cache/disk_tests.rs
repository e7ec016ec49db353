use super::*;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};
use std::time::Duration;

const MEMORY: u64 = 1 << 30;

fn budget() -> Arc<TenantBudget> {
    TenantBudget::with_memory(MEMORY)
}

struct Fixture {
    dir: tempfile::TempDir,
    cache: Arc<DiskCache>,
}

impl Fixture {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let cache = open(&dir);
        Self { dir, cache }
    }

    fn get(&self, component: &str) -> Option<Vec<u8>> {
        self.cache.verified_copy(component, &budget()).map(read_whole)
    }

    fn path(&self, component: &str, suffix: &str) -> PathBuf {
        self.cache.folder.join(self.cache.key(component) + suffix)
    }

    /// Opens the cache again, as the next start does.
    fn reopen(&self) -> Arc<DiskCache> {
        open(&self.dir)
    }
}

fn read_whole(mut copy: UnnamedFile) -> Vec<u8> {
    io::read_to_string(copy.rewound().unwrap()).unwrap().into_bytes()
}

fn open(dir: &tempfile::TempDir) -> Arc<DiskCache> {
    Arc::new(DiskCache::open(&dir.path().join("cache"), 1, MEMORY).unwrap())
}

#[test]
fn an_artifact_survives_a_restart_and_only_its_owner_can_read_it() {
    let fixture = Fixture::new();
    assert_eq!(fixture.get("a"), None);
    assert!(fixture.cache.insert("a", &b"machine code"[..]));
    assert!(fixture.cache.insert("a", &b"machine code"[..]));
    assert_eq!(fixture.get("a").as_deref(), Some(&b"machine code"[..]));
    assert_eq!(
        read_whole(fixture.reopen().verified_copy("a", &budget()).unwrap()),
        b"machine code"
    );
    assert_eq!(fixture.get("b"), None);
    let folder = fixture.dir.path().join("cache");
    assert_eq!(fs::metadata(&folder).unwrap().mode() & 0o777, 0o700);
    let files: Vec<_> = fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap()).collect();
    assert_eq!(files.len(), 2);
    assert!(files.iter().all(|file| file.metadata().unwrap().mode() & 0o777 == 0o400));
}

#[test]
fn compatibility_is_remembered_while_the_artifact_exists() {
    let fixture = Fixture::new();
    fixture.cache.add_compatibility("a", "f".into());
    assert!(!fixture.cache.is_compatible("a", "f"), "there is no artifact");
    fixture.cache.insert("a", &b"machine code"[..]);
    fixture.cache.add_compatibility("a", "f".into());
    assert!(fixture.reopen().is_compatible("a", "f"));
    assert!(!fixture.cache.is_compatible("a", "g"));
    fs::remove_file(fixture.path("a", ARTIFACT)).unwrap();
    assert!(!fixture.cache.is_compatible("a", "f"));
}

/// Changes the files in various ways. The cache must ignore them each time, and be able to store
/// the artifact again.
#[test]
fn changed_files_are_ignored() {
    let changes: [(&str, fn(&Path, &Path)); 8] = [
        ("a byte", |artifact, _| write(artifact, b"machine c0de")),
        ("truncated", |artifact, _| write(artifact, b"machine")),
        ("longer", |artifact, _| write(artifact, b"machine code and more")),
        ("a link", |artifact, _| {
            fs::rename(artifact, artifact.with_extension("moved")).unwrap();
            symlink(artifact.with_extension("moved"), artifact).unwrap();
        }),
        ("a folder", |artifact, _| {
            fs::remove_file(artifact).unwrap();
            fs::create_dir_all(artifact.join("deep")).unwrap();
        }),
        ("writable by others", |artifact, _| {
            fs::set_permissions(artifact, fs::Permissions::from_mode(0o666)).unwrap();
        }),
        ("empty manifest", |_, manifest| write(manifest, b"")),
        ("a folder as the manifest", |_, manifest| {
            fs::remove_file(manifest).unwrap();
            fs::create_dir(manifest).unwrap();
        }),
    ];
    for (name, change) in changes {
        let fixture = Fixture::new();
        fixture.cache.insert("a", &b"machine code"[..]);
        change(&fixture.path("a", ARTIFACT), &fixture.path("a", MANIFEST));
        assert_eq!(fixture.get("a"), None, "{name}");
        assert!(fixture.cache.insert("a", &b"machine code"[..]), "{name}");
        assert_eq!(fixture.get("a").as_deref(), Some(&b"machine code"[..]), "{name}");
    }
}

fn write(path: &Path, bytes: &[u8]) {
    fs::set_permissions(path, fs::Permissions::from_mode(0o600)).unwrap();
    fs::write(path, bytes).unwrap();
}

#[test]
fn files_that_were_swapped_between_components_are_ignored() {
    let fixture = Fixture::new();
    fixture.cache.insert("a", &b"machine code"[..]);
    fixture.cache.insert("b", &b"other code"[..]);
    for suffix in [ARTIFACT, MANIFEST] {
        let (a, b) = (fixture.path("a", suffix), fixture.path("b", suffix));
        fs::rename(&a, a.with_extension("aside")).unwrap();
        fs::rename(&b, &a).unwrap();
        fs::rename(a.with_extension("aside"), &b).unwrap();
        assert_eq!((fixture.get("a"), fixture.get("b")), (None, None), "{suffix}");
    }
}

#[test]
fn unfinished_files_are_removed() {
    let fixture = Fixture::new();
    fixture.cache.insert("a", &b"machine code"[..]);
    let folder = fixture.dir.path().join("cache");
    fs::write(folder.join("0123.7-0.tmp"), b"half").unwrap();
    assert!(fixture.reopen().verified_copy("a", &budget()).is_some());
    assert_eq!(fs::read_dir(folder).unwrap().count(), 2);
}

#[test]
fn an_engine_with_other_settings_has_separate_artifacts() {
    let fixture = Fixture::new();
    fixture.cache.insert("a", &b"machine code"[..]);
    let cache = DiskCache::open(&fixture.dir.path().join("cache"), 2, MEMORY).unwrap();
    assert!(cache.verified_copy("a", &budget()).is_none());
}

#[test]
fn a_folder_that_others_can_write_to_is_made_private() {
    for mode in [0o777, 0o2770, 0o720] {
        let fixture = Fixture::new();
        let folder = &fixture.cache.folder;
        fixture.cache.insert("a", &b"machine code"[..]);
        for path in [folder, &fixture.path("a", ARTIFACT)] {
            fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
        }
        let cache = fixture.reopen();
        assert_eq!(fs::metadata(folder).unwrap().mode() & 0o777, 0o700);
        assert!(cache.verified_copy("a", &budget()).is_none(), "others could have changed it");
        assert!(
            cache.insert("a", &b"new code"[..]) && cache.verified_copy("a", &budget()).is_some()
        );
    }
}

#[test]
fn the_artifacts_that_were_used_longest_ago_are_removed() {
    let dir = tempfile::tempdir().unwrap();
    let cache = open(&dir);
    let pin = cache.pin("used");
    for component in ["used", "old", "new", "newest"] {
        cache.insert(component, &b"ten bytes."[..]);
        cache.prune(25);
        std::thread::sleep(Duration::from_millis(5));
    }
    let is_cached = |component| cache.verified_copy(component, &budget()).is_some();
    assert_eq!(["used", "old", "new", "newest"].map(is_cached), [true, false, true, true]);
    drop(pin);
    cache.insert("last", &b"ten bytes."[..]);
    cache.prune(25);
    assert!(is_cached("used"), "it was stored first, but a rollback would need it");
    assert_eq!(["new", "newest", "last"].map(is_cached), [false, false, true]);
    assert_eq!(fs::read_dir(dir.path().join("cache")).unwrap().count(), 4);
}

#[test]
fn a_tenant_that_deploys_often_displaces_only_its_own_artifacts() {
    let fixture = Fixture::new();
    fixture.cache.insert(&artifact_key("quiet", "1"), &b"ten bytes."[..]);

    let cache = fixture.reopen();
    for digest in ["1", "2", "3", "4"] {
        cache.insert(&artifact_key("busy", digest), &b"ten bytes."[..]);
        cache.prune(30);
    }
    assert!(cache.contains(&artifact_key("quiet", "1")));
    assert_eq!(fs::read_dir(&cache.folder).unwrap().count(), 6);
}

/// Running code is mapped from a file. Changing or truncating the stored artifact must not change
/// that code or crash the process.
#[test]
fn changing_the_file_does_not_affect_a_loaded_artifact() {
    let fixture = Fixture::new();
    fixture.cache.insert("a", &b"machine code"[..]);
    let mut copy = fixture.cache.verified_copy("a", &budget()).unwrap();
    for bytes in [&b"evil machine"[..], b""] {
        write(&fixture.path("a", ARTIFACT), bytes);
        assert_eq!(io::read_to_string(copy.rewound().unwrap()).unwrap(), "machine code");
    }
    assert_eq!(
        fs::read_dir(fixture.dir.path().join("cache")).unwrap().count(),
        2,
        "the copy has a name"
    );
}

#[test]
fn files_that_another_user_could_have_written_are_ignored() {
    for suffix in [Some(ARTIFACT), Some(MANIFEST), None] {
        let fixture = Fixture::new();
        fixture.cache.insert("a", &b"machine code"[..]);
        let path = suffix.map_or(fixture.cache.folder.clone(), |suffix| fixture.path("a", suffix));
        for (mode, is_trusted) in [(0o720, false), (0o702, false), (0o700, true)] {
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
            assert_eq!(fixture.get("a").is_some(), is_trusted, "{path:?} with mode {mode:o}");
        }
        // Only root can give a file to another user.
        if chown(&path, Some(12_345), None).is_ok() {
            assert_eq!(fixture.get("a"), None, "{path:?}");
        }
    }
}

#[test]
fn only_the_newest_compatibility_results_are_kept() {
    let fixture = Fixture::new();
    fixture.cache.insert("a", &b"machine code"[..]);
    (0..=MAX_RESULTS).for_each(|n| fixture.cache.add_compatibility("a", n.to_string()));
    assert!(!fixture.cache.is_compatible("a", "0"));
    assert!(fixture.cache.is_compatible("a", "1"));
}

#[test]
fn an_erasure_removes_only_the_tenants_earlier_files() {
    let fixture = Fixture::new();
    // An erasure resets or removes a tenant. It has an id, here 7 and later 8.
    let keys = ["components/acme/1", "functions/acme/orders", "components/other/1"];
    for key in keys {
        fixture.cache.insert(key, &b"old code"[..]);
    }
    fixture.cache.erase_tenant("acme", 7);
    assert_eq!(keys.map(|key| fixture.cache.contains(key)), [false, false, true]);

    // A compilation that began before the erasure finishes now, and must not be stored.
    assert!(!fixture.cache.insert(keys[0], &b"old code"[..]));
    // A host that hasn't heard of the erasure yet does store such code. But a lookup with the
    // tenant's key from after the erasure must not find that code.
    assert!(fixture.reopen().insert(keys[0], &b"old code"[..]));
    let new = artifact_key(&fixture.cache.namespace("acme"), "1");
    assert_eq!(fixture.get(&new), None);
    fixture.cache.insert(&new, &b"new code"[..]);

    let restarted = fixture.reopen();
    restarted.erase_tenant("acme", 7);
    assert!(restarted.contains(&new) && !restarted.contains(keys[0]));
    restarted.erase_tenant("acme", 8);
    assert!(!restarted.contains(&new));
}

#[test]
fn repeating_a_forgotten_erasure_keeps_the_files_and_waits_for_no_write() {
    let fixture = Fixture::new();
    let cache = &fixture.cache;
    cache.erase_tenant("acme", 7);
    let key = artifact_key(&cache.namespace("acme"), "1");
    assert!(cache.insert(&key, &b"code"[..]));
    cache.forget_erasure("acme");

    let _writing = cache.write_lock.lock();
    cache.erase_tenant("acme", 7);
    assert!(cache.contains(&artifact_key(&cache.namespace("acme"), "1")));
}

#[test]
fn an_erasure_during_a_write_removes_the_new_files() {
    struct ErasingReader<'a>(&'a DiskCache);
    impl Read for ErasingReader<'_> {
        fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
            self.0.erase_tenant("acme", 7);
            Ok(0)
        }
    }

    let fixture = Fixture::new();
    assert!(!fixture.cache.insert(&artifact_key("acme", "1"), ErasingReader(&fixture.cache)));
    assert_eq!(fs::read_dir(&fixture.cache.folder).unwrap().count(), 0);
}

#[test]
fn of_many_tenants_those_that_were_loaded_last_keep_their_artifacts() {
    // The later a tenant was used, the larger is its artifact.
    let entry = |n: u64| {
        let used_at = Some(SystemTime::UNIX_EPOCH + Duration::from_secs(n));
        (format!("{n:05}-a"), IndexEntry { size: n, used_at, pin: ArtifactPin::default() })
    };
    let index: BTreeMap<_, _> = (0..10_000).map(entry).collect();

    let surplus = choose_surplus(&index, (9_000..10_000).sum());
    assert!(surplus.iter().eq(index.keys().take(9_000)));
}
