import { swimPresets, type SwimOptions } from '@engram/swim';

/**
 * `DefaultLANConfig` of memberlist 0.2.2, and the reconnect interval of Serf 0.9.4. Both systems derive the suspicion
 * timeout and the number of retransmissions from these by the same formulas.
 */
const lan: SwimOptions = {
  periodMs: 1_000,
  timeoutMs: 500,
  indirectProbes: 3,
  streamProbes: true,
  suspicionMult: 4,
  suspicionMaxMult: 6,
  // `AwarenessMaxMultiplier` is 8, and the multiplier is the score plus one.
  healthScoreMax: 7,
  gossipMs: 200,
  gossipTo: 3,
  retransmitMult: 4,
  syncMs: 30_000,
  reconnectMs: 30_000,
  streamTimeoutMs: 10_000,
};

/** Serf's agent takes only the name of a profile, so swim is given the values of that profile. Serf has no `fast`. */
export const profiles = {
  lan,
  local: {
    ...lan,
    timeoutMs: 200,
    indirectProbes: 1,
    suspicionMult: 3,
    gossipMs: 100,
    retransmitMult: 2,
    syncMs: 15_000,
    streamTimeoutMs: 1_000,
  },
  fast: swimPresets.fast,
} satisfies Record<string, SwimOptions>;

export type Profile = keyof typeof profiles;
