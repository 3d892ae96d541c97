//! Forwards loopback connections with a delay, as a network between distant machines would.

#![expect(clippy::disallowed_methods, reason = "Tokio's timer is too coarse for a delay of one millisecond")]

use std::{
    io::{self, Read as _, Write as _},
    net::{Ipv4Addr, Shutdown, TcpListener, TcpStream},
    sync::{
        Arc, Mutex, PoisonError,
        mpsc::{self, Receiver},
    },
    thread,
    time::{Duration, Instant},
};

/// The round-trip time of a set of relays, which last as long as the process. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Network(Arc<Mutex<Duration>>);

impl Network {
    pub(crate) fn set_round_trip(&self, round_trip: Duration) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = round_trip;
    }

    /// Returns a new port that leads to `port`.
    pub(crate) fn relay(&self, port: u16) -> io::Result<u16> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let own = listener.local_addr()?.port();
        let network = self.clone();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                // The client notices a failure as a closed connection.
                let _ = network.connect(client, port);
            }
        });
        Ok(own)
    }

    fn connect(&self, client: TcpStream, port: u16) -> io::Result<()> {
        let server = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
        self.forward(client.try_clone()?, server.try_clone()?)?;
        self.forward(server, client)
    }

    /// Delays one direction by half of the round trip. Reading goes on meanwhile, so delays do not add up.
    fn forward(&self, mut from: TcpStream, to: TcpStream) -> io::Result<()> {
        to.set_nodelay(true)?;
        let (sender, under_way) = mpsc::channel();
        let network = self.clone();
        thread::spawn(move || {
            let mut buffer = vec![0; 1 << 16];
            while let Ok(length @ 1..) = from.read(&mut buffer) {
                let delay = *network.0.lock().unwrap_or_else(PoisonError::into_inner) / 2;
                if sender.send((Instant::now() + delay, buffer[..length].to_vec())).is_err() {
                    break;
                }
            }
        });
        thread::spawn(move || deliver(&under_way, to));
        Ok(())
    }
}

fn deliver(under_way: &Receiver<(Instant, Vec<u8>)>, mut to: TcpStream) {
    for (arrival, bytes) in under_way {
        thread::sleep(arrival.saturating_duration_since(Instant::now()));
        if to.write_all(&bytes).is_err() {
            break;
        }
    }
    let _ = to.shutdown(Shutdown::Write);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_return_whole_and_no_sooner_than_the_round_trip() {
        let echo = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let network = Network::default();
        let port = network.relay(echo.local_addr().unwrap().port()).unwrap();
        network.set_round_trip(Duration::from_millis(40));
        thread::spawn(move || {
            let (stream, _) = echo.accept().unwrap();
            io::copy(&mut &stream, &mut &stream).unwrap();
        });
        let mut client = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).unwrap();
        let began = Instant::now();

        client.write_all(b"ping").unwrap();
        client.shutdown(Shutdown::Write).unwrap();

        assert_eq!(io::read_to_string(client).unwrap(), "ping");
        assert!(began.elapsed() >= Duration::from_millis(40));
    }
}
