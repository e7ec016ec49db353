//! Defines the functions of `pumphouse:tcp` for Wasmtime's linker. A guest imports them to use TCP
//! connections.

use std::time::Duration;

use tokio::time::timeout;
use wasmtime::StoreContextMut;
use wasmtime::component::{Linker, Resource, ResourceTable, ResourceType, WasmList};
use wasmtime_wasi::p2::{DynPollable, Pollable};

use super::connection::TcpConnection;
use super::instance::{TcpConnections, TcpDialer};
use super::types::{Direction, Failure, TlsOptions};

const INTERFACE: &str = "pumphouse:tcp/connections@1.0.0";

type Handle = Resource<TcpConnection>;
/// The outer error traps, and the guest gets the inner one.
type GuestResult<T> = wasmtime::Result<(Result<T, Failure>,)>;

/// Gives these functions access to an instance's state. The data in its Wasmtime store implements
/// this.
pub trait TcpGuest: Send + 'static {
    /// Counts a host call, and returns the guest's handles.
    fn begin_tcp_call(&mut self) -> &mut ResourceTable;

    /// The instance's connections.
    fn connections(&self) -> &TcpConnections;

    /// The dialer, which asks the host for sockets on behalf of the current call.
    fn dialer(&self) -> &dyn TcpDialer;

    /// Checks the guest's memory limit. Runs whenever the connections need more memory.
    ///
    /// # Errors
    /// [`TcpConnections::memory`] exceeds the guest's limit.
    fn check_connection_memory(&self) -> wasmtime::Result<()>;
}

/// Links `pumphouse:tcp`. Its pollables are those of `wasi:io`.
pub fn add_to_linker<T: TcpGuest>(linker: &mut Linker<T>) -> wasmtime::Result<()> {
    let mut tcp = linker.instance(INTERFACE)?;
    tcp.resource("connection", ResourceType::host::<TcpConnection>(), close::<T>)?;
    tcp.func_wrap("connect", connect::<T>)?;
    tcp.func_wrap("get-certificate-authorities", get_certificate_authorities::<T>)?;
    tcp.func_wrap("[method]connection.is-established", is_established::<T>)?;
    tcp.func_wrap("[method]connection.start-tls", start_tls::<T>)?;
    tcp.func_wrap("[method]connection.read", read::<T>)?;
    tcp.func_wrap("[method]connection.write", write::<T>)?;
    tcp.func_wrap("[method]connection.end-output", end_output::<T>)?;
    tcp.func_wrap("[method]connection.subscribe", subscribe::<T>)?;
    tcp.func_wrap_async(
        "[method]connection.wait",
        |mut store: StoreContextMut<'_, T>, parameters: (Handle, Direction, Option<u32>)| {
            Box::new(async move { wait(store.data_mut(), parameters).await })
        },
    )
}

fn connect<T: TcpGuest>(
    mut store: StoreContextMut<'_, T>,
    (host, port): (String, u16),
) -> wasmtime::Result<(Handle,)> {
    let guest = store.data_mut();
    let connection = guest.connections().connect(guest.dialer(), &host, port);
    guest.check_connection_memory()?;
    Ok((guest.begin_tcp_call().push(connection)?,))
}

fn close<T: TcpGuest>(mut store: StoreContextMut<'_, T>, index: u32) -> wasmtime::Result<()> {
    store.data_mut().begin_tcp_call().delete(Handle::new_own(index))?.close();
    Ok(())
}

fn get_certificate_authorities<T: TcpGuest>(
    mut store: StoreContextMut<'_, T>,
    (): (),
) -> wasmtime::Result<(Vec<Vec<u8>>,)> {
    store.data_mut().begin_tcp_call();
    Ok((store.data().connections().certificate_authorities(),))
}

fn is_established<T: TcpGuest>(
    mut store: StoreContextMut<'_, T>,
    (handle,): (Handle,),
) -> GuestResult<bool> {
    Ok((store.data_mut().begin_tcp_call().get(&handle)?.is_established(),))
}

fn start_tls<T: TcpGuest>(
    mut store: StoreContextMut<'_, T>,
    (handle, options): (Handle, TlsOptions),
) -> wasmtime::Result<()> {
    store.data_mut().begin_tcp_call().get(&handle)?.start_tls(&options);
    store.data().check_connection_memory()
}

fn read<T: TcpGuest>(
    mut store: StoreContextMut<'_, T>,
    (handle, max_length): (Handle, u32),
) -> GuestResult<Option<Vec<u8>>> {
    Ok((store.data_mut().begin_tcp_call().get(&handle)?.read(max_length as usize),))
}

/// Reads the bytes straight from the guest's memory. A copy would be wasted, because the connection
/// may accept only a few of them.
fn write<T: TcpGuest>(
    mut store: StoreContextMut<'_, T>,
    (handle, bytes): (Handle, WasmList<u8>),
) -> GuestResult<u32> {
    let connection = store.data_mut().begin_tcp_call().get(&handle)?.clone();
    let accepted = connection.write(bytes.as_le_slice(&store));
    Ok((accepted.map(|count| count as u32),))
}

fn end_output<T: TcpGuest>(
    mut store: StoreContextMut<'_, T>,
    (handle,): (Handle,),
) -> wasmtime::Result<()> {
    store.data_mut().begin_tcp_call().get(&handle)?.end_output();
    Ok(())
}

async fn wait<T: TcpGuest>(
    guest: &mut T,
    (handle, direction, millis): (Handle, Direction, Option<u32>),
) -> wasmtime::Result<(bool,)> {
    let connection = guest.begin_tcp_call().get(&handle)?.clone();
    let is_ready = match millis {
        Some(0) => connection.is_ready(direction),
        Some(millis) => {
            let wait = timeout(Duration::from_millis(millis.into()), connection.ready(direction));
            wait.await.is_ok() || connection.is_ready(direction)
        }
        None => {
            connection.ready(direction).await;
            true
        }
    };
    Ok((is_ready,))
}

fn subscribe<T: TcpGuest>(
    mut store: StoreContextMut<'_, T>,
    (handle, direction): (Handle, Direction),
) -> wasmtime::Result<(Resource<DynPollable>,)> {
    let table = store.data_mut().begin_tcp_call();
    let connection = table.get(&handle)?.clone();
    let entry = table.push(Readiness { connection, direction })?;
    Ok((wasmtime_wasi::p2::subscribe(table, entry)?,))
}

/// The event that one of the guest's pollables waits for. The pollable owns this entry in the
/// guest's resource table.
struct Readiness {
    connection: TcpConnection,
    direction: Direction,
}

#[wasmtime_wasi::async_trait]
impl Pollable for Readiness {
    async fn ready(&mut self) {
        if !self.connection.is_ready(self.direction) {
            self.connection.ready(self.direction).await;
        }
    }
}
