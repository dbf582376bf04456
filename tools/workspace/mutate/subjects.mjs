/** The files whose mistakes lose data, show wrong data or let a caller in. Paths are relative to `packages`. */
export const subjects = {
  leases: [
    'placement/src/core/{lease-granter,lease-holder,node-failover}.ts',
    'cluster/src/core/{node-lease,renewed-leases,fenced-epochs,external-coordinator,turns/*}.ts',
  ],
  register: [
    'placement/src/core/{acceptor,ballot,proposer,quorum}.ts',
    'cluster/src/core/{map-source,register-participant}.ts',
  ],
  shipping: [
    'replication/src/core/shipping/{ack-tracker,diverged-*,early-*,epoch-*,follower,partition-*,position-waiters,primary-*}.ts',
    'replication/src/core/shipping/{incoming-messages,needed-entries,provisional-primary,replica-progress,replication,shipper,snapshot-receiver}.ts',
  ],
  log: [
    'replication/src/core/{recovery,retention,segment-scan,write-ahead-log}.ts',
    'replication/src/node/{file-log,log-directory,recover-directory,segment-file,write-ahead-log}.ts',
    'replication/src/node/log/{appends,log-handle,log-storage,promotions,shipping-driver,state-file}.ts',
    'gossip/src/node/map-file.ts',
    'cluster/src/node/storage/{checkpointed-state,durable-file,state-store}.ts',
  ],
  restarts: [
    'cluster/src/core/{restart-check,vote-check}.ts',
    'replication/src/core/{log/resumption,shipping/entry-comparison}.ts',
  ],
  members: ['cluster/src/core/members/*.ts'],
  leaving: ['cluster/src/core/leaving/*.ts'],
  recovery: ['cluster/src/core/{recovery-plan,recovery/*}.ts', 'cluster/src/node/recovery/*.ts'],
  store: ['cluster/src/{core,node}/store/*.ts'],
  adapters: ['cluster/src/adapters/**/*.ts', 'swim/src/socket-io/*.ts'],
  open: ['cluster/src/open/**/*.ts'],
  merges: [
    'conflict/src/core/{counter,dots,observed-map,observed-set,register,version-vector}.ts',
    'gossip/src/core/{creations,map-core,map-records,stored-actor}.ts',
    'query/src/core/merge-hits.ts',
    'memory/src/node/{spaces/space-state,erasure/version-tombstones}.ts',
    'engine/src/node/engine/{conflict-resolution,review,unconfirmed-writes}.ts',
  ],
  expiry: ['engine/src/node/engine/expiry.ts', 'memory/src/node/{expiry-times,idempotency/idempotency-table}.ts'],
  erasure: [
    'engine/src/node/{erasure/*,purge/{local-purge,purge-steps}}.ts',
    'memory/src/node/erasure/{space-deletions,store-purge}.ts',
  ],
  commands: [
    'cli/src/commands/memories/{erase,filters,forget,purge}.ts',
    'cli/src/commands/repair/{recover,recover-files,wal-salvage}.ts',
    'cli/src/commands/backups/{backup,restore}.ts',
    'import/src/{notes-plan,store-notes}.ts',
  ],
  backup: [
    'backup/src/{backups,backup-shelf,log-archive,restore-fence,restore-plan,restores,s3-place,take-snapshot}.ts',
  ],
  discovery: [
    'discovery/src/node/{consul-registration,consul-source,etcd-client,etcd-registration,etcd-source,kubernetes-source}.ts',
  ],
  access: [
    'api/src/access/{access,api-key,client,guarded-operations,key-admin,local-access,roles,space-pattern}.ts',
    'api/src/http/{authorize,cross-origin,known-hosts}.ts',
    'peers/src/{peer-encryption,peer-identity,peer-keys}.ts',
    'kernel/src/node/keyring.ts',
    'swim/src/node/transport/{frame-guard,replay-*,seal}.ts',
    'gossip/src/node/message-seal.ts',
    'cluster/src/node/tls/{key-tls,node-name,peer-tls,revocation-list}.ts',
    'replication/src/node/log/sockets.ts',
  ],
};
