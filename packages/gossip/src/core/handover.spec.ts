import { expect, test } from 'vitest';
import { CopyWorld, keysOf } from '../../test/copy-world.js';

/** The keys of `old` have reached nobody, and no push of them is pending. */
function afterACut(others = ['heir']) {
  const world = new CopyWorld();
  const heirs = others.map((name) => world.open(name, { stored: keysOf(100, 'shared') }));
  const old = world.open('old', { peers: others });
  world.isCut = () => true;
  for (const [key, value] of keysOf(300)) old.set(key, value);
  world.until(() => old.core.queued === 0, 100);
  world.isCut = () => false;
  return { world, old, heirs };
}

test('a map that closes hands over what only it has', () => {
  const { world, heirs } = afterACut();
  expect(world.close('old').heir).toBe('heir');
  expect(heirs[0].records.size).toBe(400);
});

test('it names the peer that has not responded', () => {
  const { world, heirs } = afterACut();
  heirs[0].busyUntilMs = Infinity;
  expect(world.close('old')).toMatchObject({ heir: undefined, silent: ['heir'] });
});

test('a peer that closes too is no heir', () => {
  const { world, heirs } = afterACut(['leaving', 'staying']);
  heirs[1].busyUntilMs = world.nowMs + 500;
  heirs[0].driver.dispatch({ kind: 'peers', peers: ['staying'], compared: [] });
  heirs[0].driver.dispatch({ kind: 'closing' });
  expect(world.close('old').heir).toBe('staying');
});

test('a peer that begins to close while it is given records is no heir', () => {
  const { world, old, heirs } = afterACut();
  world.open('hung').busyUntilMs = Infinity;
  old.driver.dispatch({ kind: 'closing' });
  world.until(() => heirs[0].records.size > 100, 1);
  heirs[0].driver.dispatch({ kind: 'peers', peers: ['hung'], compared: [] });
  heirs[0].driver.dispatch({ kind: 'closing' });
  world.until(() => old.handover);
  expect(old.handover.heir).toBeUndefined();
});

test('a map stays until a peer that is copying it has opened', () => {
  const world = new CopyWorld();
  world.open('old', { stored: keysOf(600) });
  const opener = world.start('new', { peers: ['old'] });
  world.until(() => opener.records.size > 0, 1);
  expect(world.close('old').heir).toBe('new');
  expect(opener.opening).toMatchObject({ kind: 'opened', size: 600 });
});

test('the writes of other processes do not delay it', () => {
  const { world, heirs } = afterACut();
  world.every(1, () => heirs[0].set(`hot ${world.nowMs % 20}`, world.nowMs));
  const startMs = world.nowMs;
  expect(world.close('old').atMs - startMs).toBeLessThan(150);
});
