/** The benchmarks that run alone and have options of their own, by their name after `npm run bench --`. */
export const programs: ReadonlyMap<string, { readonly file: string; readonly measures: string }> = new Map(
  Object.entries({
    against: { file: 'peers/against.ts', measures: 'this build beside that of another checkout' },
    'agent-commands': { file: 'agents/main.ts', measures: 'imports, syncs and the hook for a prompt' },
    broadcasts: { file: 'broadcasts/main.ts', measures: 'broadcasts among ten members, beside Serf' },
    converges: { file: 'converges.ts', measures: 'a default run of converges on Yjs, beside the timeout of a test' },
    deltas: { file: 'gossip/deltas.ts', measures: 'one change of a large shared value, beside Yjs' },
    gossip: { file: 'gossip/main.ts', measures: 'the time until ten shared maps have a change' },
    growth: {
      file: 'growth/main.ts',
      measures: 'each operation with ten times the data, and two days later; starts after a kill',
    },
    import: { file: 'import.ts', measures: 'the CPU time and RAM of importing @engram/cluster and starting a node' },
    keys: { file: 'keys/main.ts', measures: 'what encryption by keys costs of the write rate' },
    kills: { file: 'kills.ts', measures: 'the time until two servers know that the third was killed' },
    locks: { file: 'locks/main.ts', measures: 'locks, beside etcd' },
    locomo: { file: 'locomo/main.ts', measures: 'the quality of recall in conversations' },
    log: { file: 'log/main.ts', measures: 'replicated appends, beside NATS JetStream' },
    membership: { file: 'membership/main.ts', measures: 'failure detection, beside Serf' },
    owners: { file: 'owners.ts', measures: 'the owners of a key, beside hashring' },
    'socket-io': {
      file: 'application/socket-io.ts',
      measures: 'Socket.IO between processes, beside its Redis adapter',
    },
    pages: { file: 'application/pages.ts', measures: 'Express with sessions and a rate limit, beside Redis' },
    clients: { file: 'application/clients.ts', measures: 'a client of openCluster, beside node-redis' },
    outage: { file: 'application/outage.ts', measures: 'calls that wait through an outage, beside node-redis' },
    retrieval: { file: 'retrieval/main.ts', measures: 'the quality of recall, beside SQLite FTS5 and MiniSearch' },
    scaling: { file: 'scaling.ts', measures: 'the rate of stores in clusters of growing size' },
    store: { file: 'store/main.ts', measures: 'the store of openCluster, beside etcd and Redis' },
    takeover: { file: 'takeover/main.ts', measures: 'the time until a killed leader is replaced, beside etcd' },
  }),
);
