import { Socket } from 'node:net';
import { connect, createSecureContext, TLSSocket, type SecureContext } from 'node:tls';
import { pskSuite } from '@engram/kernel/internal/node';
import type { ByteStream } from '@engram/peers';
import { duplexOf } from './duplex.js';

let context: SecureContext | undefined;

/** Continues a connection in TLS, in which both ends prove that they have the key. */
export function pskSocket(connection: ByteStream, psk: Buffer, role: 'caller' | 'called'): ByteStream {
  const raw = connection instanceof Socket ? connection : duplexOf(connection);
  // The empty list spares the loading of root certificates.
  const common = { ...pskSuite, secureContext: (context ??= createSecureContext({ ...pskSuite, ca: [] })) };
  const asServer = { ...common, isServer: true, pskCallback: () => psk };
  const socket =
    role === 'called'
      ? new TLSSocket(raw, asServer)
      : connect({
          ...common,
          socket: raw,
          pskCallback: () => ({ psk, identity: 'engram-peer' }),
          checkServerIdentity: () => undefined,
        });
  // Node leaves a socket open after a damaged record.
  return socket.on('error', () => socket.destroy());
}
