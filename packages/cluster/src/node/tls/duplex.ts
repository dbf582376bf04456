import { Duplex } from 'node:stream';
import type { ByteStream } from '@engram/peers';

/** `node:tls` takes any duplex stream in place of a socket. */
export function duplexOf(connection: ByteStream): Duplex {
  const duplex = new Duplex({
    allowHalfOpen: false,
    read: () => void connection.resume(),
    write: (bytes: Buffer, _encoding, written) => void connection.write(bytes, () => written()),
    final: (done) => (connection.end(), done()),
    destroy: (error, done) => (connection.destroy(), done(error)),
  });
  connection.on('data', (bytes) => duplex.push(bytes) || connection.pause());
  connection.on('error', (error) => duplex.destroy(error));
  connection.on('close', () => duplex.push(null));
  return duplex;
}
