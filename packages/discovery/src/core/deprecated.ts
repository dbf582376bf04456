/** Names of release af5a3e8. */
import type { Instant } from '@engram/kernel';
import { AnnouncedNodes, type Announcement } from './announced-nodes.js';
import { noPeersRefreshFactor, type SourceSettings } from './discovery.js';
import { formatEndpoint, tryParseEndpoint } from './endpoint.js';

/** @deprecated Use `AnnouncedNodes`. */
export class Neighbours extends AnnouncedNodes {
  /** @deprecated Use `remove`. */
  left(leave: Pick<Announcement, 'nodeId' | 'startedAtMs' | 'sequence'>): boolean {
    return this.remove(leave);
  }

  /** @deprecated Use `removeExpired`. */
  forget(now: Instant): boolean {
    return this.removeExpired(now);
  }
}

/** @deprecated Use `SourceSettings`. */
export type SourceRules = SourceSettings;

/** @deprecated Use `noPeersRefreshFactor`. */
export const lonelyRefreshFactor = noPeersRefreshFactor;

/** @deprecated Use `tryParseEndpoint`. */
export const readEndpoint = tryParseEndpoint;

/** @deprecated Use `formatEndpoint`. */
export const spelled = formatEndpoint;
