import { ManualClock } from '@engram/kernel';
import { expect, test, vi } from 'vitest';
import { encodeReport } from './node-report.js';
import { PeerReports } from './peer-reports.js';

const report = {
  hasQuorum: true,
  isInMinorityMode: false,
  unled: [3],
  unheard: ['b'],
  uncallable: [],
  relayed: [],
  leased: ['c'],
  disk: { reason: 'its disk is full', cannotWrite: true, isStalled: false },
  takesProvisional: false,
  hasLostVote: false,
  spaces: {
    counts: [2],
    groups: [{ partition: 0, policy: { ack: 'all' }, isUnindexed: false, spaces: 1, names: ['orders'] }],
  },
};
const answered = (fields) => ({ kind: 'answered', response: encodeReport(fields) });

test.each([
  ['a report', answered(report), report],
  ['a report of a later release', answered({ ...report, more: 1 }), report],
  ['a report with a control sequence', answered({ ...report, ram: '\u001b[2J' }), 'unreported'],
  ['a report without its lists', answered({}), 'unreported'],
  ['the refusal of a release without reports', { kind: 'refused' }, 'unreported'],
  ['a timeout', { kind: 'timeout' }, 'silent'],
  ['a connection that breaks twice', { kind: 'disconnected' }, 'silent'],
])('what is made of %s', async (_, outcome, answer) => {
  const reports = new PeerReports({ probe: async () => outcome }, new ManualClock());
  expect((await reports.of(['a'], 1_000)).get('a')).toEqual(answer);
});

test('many accounts at once cost one call to each node, and a later one asks again', async () => {
  const [clock, probe] = [new ManualClock(), vi.fn(async () => answered(report))];
  const reports = new PeerReports({ probe }, clock);
  await Promise.all(Array.from({ length: 50 }, () => reports.of(['a', 'b'], 1_000)));
  await reports.of(['a', 'b'], 1_000);
  expect(probe).toHaveBeenCalledTimes(2);
  clock.advance(250);
  await reports.of(['a', 'b'], 1_000);
  expect(probe).toHaveBeenCalledTimes(4);
});
