/** Reads the option `peers` of a map. */
import { describeValue, formatAddress, OptionsError } from '@engram/kernel';
import { tryAddressOption, warnIgnored } from '@engram/kernel/internal/node';
import { addressComplaint } from '@engram/kernel/internal/options';

export interface PeerList {
  /** In canonical notation. */
  readonly addresses: readonly string[];
  /** One error for each entry that is left out. */
  readonly ignored: readonly OptionsError[];
}

/**
 * Releases up to 0.6.0 accepted any text that ends like an address, such as a URL, and never reached it. A program may work
 * through its other peers, so such an entry is left out, and not refused.
 *
 * @throws OptionsError for any other entry that is not an address
 */
export function readPeers(peers: readonly string[]): PeerList {
  if (!Array.isArray(peers))
    throw new OptionsError('peers', `must be a list of addresses, not ${describeValue(peers)}`);
  const addresses: string[] = [];
  const ignored: OptionsError[] = [];
  for (const [index, peer] of peers.entries()) {
    const address = tryAddressOption('peers', peer);
    if (address && address.port > 0) {
      addresses.push(formatAddress(address));
      continue;
    }
    const error = new OptionsError(`peers[${index}]`, addressComplaint(peer));
    if (!endsWithPort(peer)) throw error;
    ignored.push(error);
  }
  return { addresses, ignored };
}

export function warnOfIgnored({ ignored }: PeerList): void {
  for (const { message } of ignored) warnIgnored('openSharedMap', `a peer: ${message}`);
}

function endsWithPort(peer: unknown): boolean {
  const port = typeof peer === 'string' ? /.:\s*(\d*)\s*$/.exec(peer)?.[1] : undefined;
  return port !== undefined && Number(port) <= 65_535;
}
