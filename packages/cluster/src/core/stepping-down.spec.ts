import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { SteppingDown } from './stepping-down.js';

const at = (ms: number) => instant(ms * 1_000);

/** Runs steps on a primary with one open hand-over, and returns what the last one does. A number is the time of a tick. */
function lastOf(script: string, { isDecided = false, handingOver = 1, isChanging = false, content = undefined }) {
  let [done, isHeld] = [[], true];
  const node = new SteppingDown(false, {
    lease: { isHeld: () => isHeld, handle: ({ kind }) => done.push(kind), release: () => done.push('released') },
    reconciler: {
      handovers: { areDecided: isDecided, underWay: handingOver, handAllOver: (_, until) => done.push(until / 1_000) },
      reconcile: () => content,
    },
    writer: { isChanging, change: (next) => done.push(next) },
    outbox: { push: ({ kind }) => done.push(kind) },
    ticks: { dueAt: () => done.push('tick') },
  });
  for (const step of script.split(' ')) {
    done = [];
    if (step === 'cut') isHeld = false;
    else if (step.startsWith('leave')) node.leave(step === 'leave', at(0));
    else if (step.startsWith('mode')) node.setMinorityMode(step === 'mode-on', at(0));
    else if (step.startsWith('disk')) node.setDiskUnfit(step === 'disk-unfit', at(0));
    else node.handAllOver({}, at(Number(step)));
  }
  return done;
}

test.each([
  ['leave', {}, ['tick']],
  ['leave leave', {}, []],
  ['leave-without-map', {}, ['handed-over']],
  ['leave mode-on', {}, ['handed-over']],
  ['leave 0', { content: 'map', isDecided: true }, ['map']],
  ['leave 599', { content: 'map' }, [4_000]],
  ['leave 600', { content: 'map' }, ['map']],
  ['leave 0', { handingOver: 0, isChanging: true }, []],
  ['leave 0', { handingOver: 0 }, [4_000, 'released', 'handed-over']],
  ['leave 3999', {}, [4_000]],
  ['leave 4000', {}, [4_000, 'released', 'handed-over']],
  ['leave 4000 4001', {}, []],
  ['leave cut 1799', {}, [4_000]],
  ['leave cut 1800', {}, [4_000, 'released', 'handed-over']],
  ['mode-on', {}, ['tick']],
  ['mode-on mode-on', {}, []],
  ['mode-on 1799', {}, [1_800]],
  ['mode-on 1800', {}, [1_800, 'declined', 'handed-over']],
  ['mode-on cut 0', {}, [1_800, 'declined', 'handed-over']],
  ['cut mode-on', {}, ['declined', 'handed-over']],
  ['mode-on mode-off', {}, ['accepted', 'handed-over']],
  ['mode-on mode-off 0', {}, []],
  ['disk-fit', {}, []],
  ['disk-unfit', {}, ['declined']],
  ['disk-unfit disk-fit', {}, ['accepted']],
  ['disk-unfit mode-off', {}, ['declined', 'handed-over']],
  ['mode-on disk-unfit disk-fit', {}, ['declined']],
])('"%s" with %j ends in %j', (script, given, expected) => {
  expect(lastOf(script, given)).toEqual(expected);
});
