import { getCiphers, TLSSocket } from 'node:tls';
import { EngramError, OptionsError, type Log } from '@engram/kernel';
import { hasPskSuite, pskWarning } from '@engram/kernel/internal/node';
import { PeerKeys } from '@engram/peers';
import type { PeerEncryption } from '@engram/peers/internal/node';
import type { Host } from '../host.js';
import { incompatibleReason } from '../membership/incompatible-release.js';
import type { MembershipSettings } from '../node-settings.js';
import { pskSocket } from './psk-socket.js';

/** The keys of a node's connections, if it has any. @throws OptionsError on a runtime that cannot encrypt with them */
export function peerKeysOf(
  { keyring, tls }: Pick<MembershipSettings, 'keyring' | 'tls'>,
  host: Host,
  log: Pick<Log, 'warn'>,
): PeerKeys | undefined {
  if (!keyring) return undefined;
  const keys = new PeerKeys(keyring.secrets(), host.nonce);
  if (!host.hasRealSockets || host.isAlone || (tls && !tls.isOptional)) return keys;
  if (!hasPskSuite(getCiphers()))
    throw new OptionsError(
      'key',
      'needs TLS with pre-shared keys, which this runtime lacks; give certificates in the option tls, or use Node.js without FIPS mode, or Bun 1.5 or newer',
    );
  const warning = pskWarning();
  if (warning) log.warn({}, warning);
  keys.encryption = keyTls;
  return keys;
}

/** Encrypts the connections between nodes that have a key and no certificates. */
const keyTls: PeerEncryption = {
  isNeededFor: (connection) => !(connection instanceof TLSSocket),
  start: pskSocket,
  negotiated(peer, _connection, isEncrypted) {
    if (isEncrypted) return;
    throw new EngramError(
      'invalid_argument',
      `${peer} does not encrypt its traffic, so ${incompatibleReason([{ id: 'it', release: '0.3.0 or earlier' }])}.`,
    );
  },
};
