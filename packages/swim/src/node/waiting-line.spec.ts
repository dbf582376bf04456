import { ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { WaitingLine } from './waiting-line.js';

test.each(['started', 'aborted', 'rejected'])('work that was %s leaves its bytes to later work', async (end) => {
  let room = 0;
  const limits = { lengthMax: 10, bytesMax: 10, waitMsMax: 1_000 };
  const line = new WaitingLine({ what: 'calls', clock: new ManualClock(), hasRoom: () => room > 0, ...limits });
  const work = async () => void room--;
  const makeRoom = () => {
    room++;
    line.advance();
  };
  const stop = new AbortController();
  const first = line.run(10, stop.signal, work).catch(() => undefined);
  await expect(line.run(1, undefined, work)).rejects.toMatchObject({ code: 'overloaded' });
  ({ started: makeRoom, aborted: () => stop.abort(), rejected: () => line.rejectAll(new Error('left')) })[end]();
  await first;
  const later = line.run(10, undefined, work);
  makeRoom();
  await expect(later).resolves.toBeUndefined();
});
