/** A quorum write on two replication cores. It has sequence number 2, because entry 1 opens the epoch. */
import { crc32 } from 'node:zlib';
import { Driver, hlcOf, instant, ManualClock, parseClusterId, parseNodeId, Random } from '@engram/kernel';
import { emptyStart, lsn, ReplicationCore } from '@engram/replication/core';

const clock = new ManualClock();
const clusterId = parseClusterId('tea');
const [anna, ben] = [parseNodeId('anna'), parseNodeId('ben')];
const network = new Map();
for (const { nodeId, other } of [
  { nodeId: anna, other: ben },
  { nodeId: ben, other: anna },
]) {
  // The storage id belongs to the disk: a node back with another disk does not count until the table says so.
  const core = new ReplicationCore(
    { clusterId, nodeId, storageId: `disk-of-${nodeId}` },
    Random.fromSeed(nodeId),
    crc32,
    emptyStart,
  );
  let logged = 0;
  network.set(
    nodeId,
    new Driver(core, clock, (effect) => {
      const [me, peer] = [network.get(nodeId), network.get(other)];
      switch (effect.kind) {
        case 'append-log': // Write and sync, then say so. This disk is quick.
          me.dispatch({ kind: 'log-appended', id: effect.id, first: lsn(logged + 1) });
          logged += effect.entries.length;
          break;
        case 'persist-replica':
          me.dispatch({ kind: 'replica-persisted', id: effect.id });
          break;
        case 'open-stream':
          me.dispatch({ kind: 'stream-opened', peer: effect.peer, stream: 1 });
          peer.dispatch({ kind: 'stream-accepted', stream: 1 });
          break;
        case 'send-stream':
          peer.dispatch({ kind: 'stream-received', stream: 1, bytes: effect.bytes });
          break;
        case 'apply':
          for (const { seq, operation } of effect.entries)
            if (operation) console.log(`${nodeId} applies ${seq}: ${new TextDecoder().decode(operation)}`);
          break;
        case 'acknowledged':
          console.log(`write ${effect.request} is on ${effect.durability.copies} disks`);
          break;
        case 'indeterminate':
        case 'refused':
          console.log(`write ${effect.request}: ${effect.kind}`);
          break;
      }
    }),
  );
}

// Placement says who holds what, and gives the primary a lease.
const replicas = [anna, ben].map((node) => ({ node, storageId: `disk-of-${node}` }));
for (const node of network.values())
  node.dispatch({ kind: 'assignments-changed', entries: [{ partition: 7, epoch: 1, primary: anna, replicas }] });
network.get(anna).dispatch({ kind: 'lease', validUntil: instant(2_000_000) });
network.get(anna).dispatch({
  kind: 'append',
  request: 1,
  partition: 7,
  level: 'quorum',
  entries: [{ hlc: hlcOf(1, 0), payload: new TextEncoder().encode('the kettle is on') }],
});

/* It prints:
ben applies 2: the kettle is on
anna applies 2: the kettle is on
write 1 is on 2 disks
*/
