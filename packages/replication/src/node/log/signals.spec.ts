import { expect, test } from 'vitest';
import { addresses, open } from '../../../test/open-logs.js';
import { temporaryDirectory } from '../../../test/temporary-directory.js';

const calls = {
  append: (log, signal) => log.append('paid', { signal }),
  saveCursor: (log, signal) => log.saveCursor('mailer', 0, { signal }),
  deleteCursor: (log, signal) => log.deleteCursor('mailer', { signal }),
  trim: (log, signal) => log.trim(0, { signal }),
  promote: (log, signal) => log.promote({ signal }),
};

test.each(Object.keys(calls))('an abort ends the wait of %s', async (method) => {
  const stop = new AbortController();
  const call = calls[method](await open(), stop.signal);
  stop.abort(new Error('stopped'));
  await expect(call).rejects.toThrow('stopped');
});

test('an append whose signal has aborted already appends nothing', async () => {
  const log = await open();
  await log.append('never', { signal: AbortSignal.abort() }).catch(() => undefined);
  expect(await log.append('first')).toBe(1);
});

test('an append that is aborted in the turn of its call appends nothing, unlike its neighbour', async () => {
  const log = await open();
  const stop = new AbortController();
  const aborted = log.append('never', { signal: stop.signal }).catch(() => undefined);
  const neighbour = log.append('first');
  stop.abort();
  expect(await Promise.all([aborted, neighbour])).toEqual([undefined, 1]);
});

test.each(['follow', 'read'])('an abort ends %s between two entries that it has already read', async (method) => {
  const log = await open();
  await log.append(['one', 'two']);
  const stop = new AbortController();
  const entries = log[method](1, { signal: stop.signal });
  await entries.next();
  stop.abort(new Error('stopped'));
  await expect(entries.next()).rejects.toThrow('stopped');
});

test('an abort during the opening frees the port', async () => {
  const options = { name: 'a', peers: await addresses('a', 'b') };
  const stop = new AbortController();
  const directory = await temporaryDirectory();
  const opening = open({ ...options, directory, signal: stop.signal });
  stop.abort(new Error('stopped'));
  await expect(opening).rejects.toThrow('stopped');
  await open({ ...options, directory });
});
