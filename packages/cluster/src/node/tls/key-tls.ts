import { getCiphers, TLSSocket } from 'node:tls';
import { EngramError, OptionsError, type Log, type NodeId } from '@engram/kernel';
import { hasPskSuite, pskWarning } from '@engram/kernel/internal/node';
import { type ByteStream, PeerKeys } from '@engram/peers';
import type { PeerEncryption } from '@engram/peers/internal/node';
import { encryptedFormat } from '../../core/cluster-formats.js';
import type { Host } from '../host.js';
import type { MembershipSettings } from '../node-settings.js';
import { pskSocket } from './psk-socket.js';

/** Beyond this number of peers without encryption, they are reported again. */
const warnedMax = 1_000;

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
      'keys',
      'need TLS with pre-shared keys, which this runtime lacks; give certificates in the option tls, or use Node.js without FIPS mode, or Bun 1.5 or newer',
    );
  const warning = pskWarning();
  if (warning) log.warn({}, warning);
  keys.encryption = new KeyTls(log);
  return keys;
}

/** Ends plain text for good once the data directory or the map names a format that only encrypting releases read. */
export function encryptAsOf(format: number | undefined, keys: PeerKeys | undefined): void {
  if ((format ?? 1) >= encryptedFormat) keys?.encryption?.enforce();
}

/** Encrypts the connections between nodes that have a key and no certificates. */
class KeyTls implements PeerEncryption {
  readonly #log: Pick<Log, 'warn'>;
  readonly #plain = new Map<ByteStream, NodeId>();
  readonly #warned = new Set<NodeId>();
  #isEnforced = false;

  constructor(log: Pick<Log, 'warn'>) {
    this.#log = log;
  }

  isNeededFor(connection: ByteStream): boolean {
    return !(connection instanceof TLSSocket);
  }

  start(connection: ByteStream, psk: Buffer, role: 'caller' | 'called'): ByteStream {
    return pskSocket(connection, psk, role);
  }

  enforce(): void {
    this.#isEnforced = true;
    for (const plain of this.#plain.keys()) plain.destroy();
  }

  negotiated(peer: NodeId, connection: ByteStream, isEncrypted: boolean): void {
    if (isEncrypted) {
      this.#warned.delete(peer);
      // Somebody on the path could keep a connection of the peer's earlier process alive.
      for (const [plain, node] of this.#plain) if (node === peer) plain.destroy();
      return;
    }
    if (this.#isEnforced)
      throw new EngramError(
        'invalid_argument',
        `${peer} does not encrypt its traffic, which this cluster requires. Install Engram 0.4.0 or newer on it.`,
      );
    this.#plain.set(connection, peer);
    connection.on('close', () => void this.#plain.delete(connection));
    if (this.#warned.has(peer)) return;
    if (this.#warned.size >= warnedMax) this.#warned.clear();
    this.#warned.add(peer);
    this.#log.warn({ peer }, `traffic with ${peer} is not encrypted, because it runs 0.3.0 or earlier; upgrade it`);
  }
}
