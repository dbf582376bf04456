/** The benchmarks that run alone and have options of their own, by their name after `npm run bench --`. */
export const programs: ReadonlyMap<string, { readonly file: string; readonly measures: string }> = new Map(
  Object.entries({
    against: { file: 'peers/against.ts', measures: 'this build beside that of another checkout' },
    'agent-commands': { file: 'agents/main.ts', measures: 'imports, syncs and the hook for a prompt' },
    broadcasts: { file: 'broadcasts/main.ts', measures: 'broadcasts among ten members, beside Serf' },
    deltas: { file: 'gossip/deltas.ts', measures: 'one change of a large shared value, beside Yjs' },
    endurance: { file: 'key-mix/endurance.ts', measures: 'an hour of the mix of keys, and a restart afterwards' },
    keys: { file: 'keys/main.ts', measures: 'what encryption by keys costs of the write rate' },
    locks: { file: 'locks/main.ts', measures: 'locks, beside etcd' },
    locomo: { file: 'locomo/main.ts', measures: 'the quality of recall in conversations' },
    log: { file: 'log/main.ts', measures: 'replicated appends and failover, beside NATS JetStream' },
    'map-size': { file: 'gossip/size.ts', measures: 'joining and changing a large shared map, beside Yjs' },
    membership: { file: 'membership/main.ts', measures: 'failure detection, beside Serf' },
    owners: { file: 'owners.ts', measures: 'the owners of a key, beside hashring' },
    pages: { file: 'application/pages.ts', measures: 'Express with sessions and a rate limit, beside Redis' },
    retrieval: { file: 'retrieval/main.ts', measures: 'the quality of recall, beside SQLite FTS5 and MiniSearch' },
    scaling: { file: 'scaling.ts', measures: 'the rate of stores in clusters of growing size' },
    store: { file: 'store/main.ts', measures: 'the store of openCluster, beside etcd and Redis' },
    takeover: { file: 'takeover/main.ts', measures: 'the time until a killed leader is replaced, beside etcd' },
  }),
);
