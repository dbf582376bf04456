/** A register with three voters in one process. The second change is based on an outdated version. */
import { Driver, ManualClock, parseNodeId, Random } from '@engram/kernel';
import { Acceptor, initialState, Proposer } from '@engram/placement';

const clock = new ManualClock();
const me = parseNodeId('me');
const voters = ['ann', 'bob', 'cem'].map((name) => ({ id: parseNodeId(name), storageId: `disk-of-${name}` }));
const network = new Map();
for (const { id, storageId } of voters) {
  network.set(
    id,
    new Driver(new Acceptor(storageId, initialState('the first table', voters)), clock, (effect) => {
      if (effect.kind === 'persist')
        network.get(id).dispatch({ kind: 'persisted' }); // a real one writes and syncs a file first
      else network.get(effect.to).dispatch({ kind: 'reply-received', from: id, reply: effect.reply });
    }),
  );
}
network.set(
  me,
  new Driver(
    new Proposer(me, Random.fromSeed(1), { voters, previousVoters: undefined, votersVersion: 1 }),
    clock,
    (effect) => {
      if (effect.kind === 'send')
        network.get(effect.to).dispatch({ kind: 'request-received', from: me, request: effect.request });
      else console.log(effect.kind, effect.kind === 'completed' ? effect.state.value : effect.refusal.kind);
    },
  ),
);

network.get(me).dispatch({ kind: 'change', request: 1, expectedVersion: 1, value: 'the next table' });
network.get(me).dispatch({ kind: 'change', request: 2, expectedVersion: 1, value: 'a plan made from an old table' });

/* It prints:
completed the next table
refused version-mismatch
*/
