/** A large store on a full disk. It runs in a process of its own, which a defect in lmdb's native code would abort. */
import { spawnSync } from 'node:child_process';
import { expect, onTestFinished, test } from 'vitest';
import { missingSmallDisk, SmallDisk } from '../harness/small-disk.js';
import { fromSource } from '../harness/server-process.js';

const sources = new URL('../../../packages/memory/src/node/database/', import.meta.url).href;

// lmdb puts the position and the sizes of a failed write into its error text. Large ones overflow a buffer in 3.5.6.
const program = `
  import { rmSync, statSync, writeFileSync } from 'node:fs';
  import { Database } from '${sources}database.ts';
  import { Overlay } from '${sources}overlay.ts';

  const directory = process.argv[1] + '/store';
  const filler = process.argv[1] + '/filler';
  const database = await Database.open(directory);
  const record = { kind: 'memory', bytes: Buffer.alloc(1e6, 1) };
  let count = 0;
  function commit() {
    const overlay = new Overlay();
    for (let n = 0; n < 12; n++) overlay.put('notes', 'm' + count++, record);
    return database.commit(overlay).then(() => 'stored', ({ code }) => code);
  }
  while (statSync(directory + '/data.mdb').size < 1e8) await commit();

  try {
    writeFileSync(filler, Buffer.alloc(32 * 2 ** 20));
  } catch {}
  const whileFull = new Set();
  for (let round = 0; round < 10; round++) whileFull.add(await commit());
  rmSync(filler);
  console.log(...whileFull, await commit());
  await database.close();
`;

test.runIf(missingSmallDisk === undefined)(
  'a store above 100 MB reports a full disk, and resumes with space',
  { meta: { skipReason: missingSmallDisk } },
  () => {
    const disk = new SmallDisk(128);
    onTestFinished(() => disk.remove());
    const { signal, stdout, stderr } = spawnSync(
      process.execPath,
      [fromSource, '--input-type=module', '--eval', program, disk.directory],
      { cwd: import.meta.dirname, encoding: 'utf8', timeout: 120_000 },
    );
    expect({ signal, stdout }, stderr).toEqual({ signal: null, stdout: 'disk_full stored\n' });
  },
);
