import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { Changes } from './changes.js';
import { LegacyMode } from './legacy-mode.js';
import { settingsOf } from './settings.js';

// The links are a stand-in, because a test cannot choose which of two connections is faster.
test('a late message from before a replica has left legacy mode is corrected', async () => {
  const settings = settingsOf({ directory: 'log', name: 'a', peers: { a: '127.0.0.1:1', b: '127.0.0.1:2' } });
  const changes = new Changes(settings.clock);
  const mode = new LegacyMode(settings, { legacyPeers: new Set() }, changes);
  const running = mode.run({
    async reportOf(id) {
      mode.heard(id, false);
      return { id };
    },
  });
  await turn();

  mode.heard('b', true);
  expect(mode.replicas).toEqual(['b']);
  await turn();
  expect(mode.replicas).toEqual([]);

  changes.end(new Error('closed'));
  await running;
});
