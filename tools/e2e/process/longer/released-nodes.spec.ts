/** Library nodes of the built releases, with payloads that today's log escapes. */
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as today from '@engram/cluster';
import { expect, onTestFinished, test } from 'vitest';
import { buildRelease } from '../../releases/build-release.js';
import { startLibraryNode } from '../../releases/stored-library-data.js';

const escaped = ['c1', 'c10100', `c10101${'00'.repeat(20)}`];

test.each(['a24d4638', '915489ee', '38f1757c'])(
  '%s reads payloads that begin with 0xc1, and none is written while it runs',
  async (release) => {
    const entry = join(buildRelease(release), 'packages/cluster/dist/index.js');
    const released = (await import(pathToFileURL(entry).href)) as typeof today;
    const directory = mkdtempSync(join(tmpdir(), 'engram-released-nodes-'));
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
    async function start({ startClusterNode }: typeof today, name: string, more = {}) {
      const started = await startLibraryNode(
        (options, state) => startClusterNode({ ...options, policies: { partitions: 4 }, ...more }, state),
        join(directory, name),
      );
      onTestFinished(() => started.node.close());
      return started;
    }
    await (await start(released, 'a')).node.close();
    const { node } = await start(today, 'a');
    for (const hex of escaped) await node.append(hex, Buffer.from(hex, 'hex'));

    cpSync(join(directory, 'a'), join(directory, 'crashed'), { recursive: true });
    const rolledBack = await start(released, 'crashed');
    expect(rolledBack.payloads()).toEqual(escaped);
    await rolledBack.node.close();

    const old = await start(released, 'b', { id: 'old', join: [node.address] });
    await expect.poll(old.payloads, { timeout: 60_000 }).toEqual(escaped);
    for (let key = 0; key < 16; key++) {
      await expect(node.append(`${key}`, Uint8Array.of(0xc1))).rejects.toThrow(
        'Node old runs release 0.3.0 or earlier',
      );
      await node.append(`${key}`, Uint8Array.of(1));
    }
    expect([node.failure, old.node.failure]).toEqual([undefined, undefined]);
  },
);
