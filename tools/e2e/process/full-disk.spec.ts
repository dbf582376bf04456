/** A node on a real disk that is full: stores are refused, and forgetting, deleting and purging give it its room back. */
import { randomUUID } from 'node:crypto';
import { appendFileSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { startServerProcess, type ServerProcess } from '../harness/server-process.js';
import { missingSmallDisk, SmallDisk } from '../harness/small-disk.js';

const soon = { timeout: 60_000, interval: 200 };

/** The fields of all responses that these tests read. */
interface Body {
  readonly id: string;
  readonly state: string;
  readonly nodes: readonly { readonly state: string; readonly reason?: string }[];
  readonly memories: number;
  readonly matched: number;
  readonly next?: string;
}

class SmallNode {
  readonly disk: SmallDisk;
  /** The ids that were acknowledged, by space. */
  readonly stored = new Map<string, string[]>();
  #server: ServerProcess | undefined;

  constructor(mebibytes: number) {
    this.disk = new SmallDisk(mebibytes);
    onTestFinished(async () => {
      await this.stop('SIGKILL');
      this.disk.remove();
    });
  }

  async start(): Promise<this> {
    this.#server = await startServerProcess({ dataDirectory: join(this.disk.directory, 'data') });
    return this;
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    await this.#server?.kill(signal);
  }

  async ask(method: string, path: string, body?: unknown): Promise<{ status: number; body: Body }> {
    const sent =
      body === undefined ? {} : { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
    const response = await fetch(`${this.#server!.url}/api/v1${path}`, { method, ...sent });
    const text = await response.text();
    return { status: response.status, body: text === '' ? undefined : JSON.parse(text) };
  }

  /** Stores batches until one is refused, and resolves to the code. The tag of every second memory is `odd`. */
  async fill(space: string, characters: number, batches = Infinity): Promise<string | undefined> {
    for (let batch = 0; batch < batches; batch++) {
      const drafts = Array.from({ length: Math.min(500, Math.ceil(400_000 / characters)) }, (_, at) => ({
        id: randomUUID(),
        content: `${at % 2 === 1 ? 'swordfish' : 'a page'} `.padEnd(characters, '.'),
        tags: at % 2 === 1 ? ['odd'] : [],
      }));
      const { body } = await this.ask('POST', `/memory/batch?space=${space}`, drafts);
      const results = body as unknown as { error?: { code: string } }[];
      const ids = drafts.filter((_, at) => results[at]!.error === undefined).map(({ id }) => id);
      this.stored.set(space, [...(this.stored.get(space) ?? []), ...ids]);
      if (ids.length < drafts.length) return results.find(({ error }) => error)!.error!.code;
    }
    return undefined;
  }

  /** Another program takes whatever is free, also what was freed since the last call. */
  fillWithOtherFiles(): void {
    expect(() => {
      for (;;) appendFileSync(join(this.disk.directory, 'filler'), Buffer.alloc(65_536));
    }).toThrow('ENOSPC');
  }

  storeOne = async (): Promise<number> => (await this.ask('POST', '/memory?space=new', { content: 'more' })).status;

  async forgetOne(space: string): Promise<number> {
    return (await this.ask('DELETE', `/memory/${this.stored.get(space)!.pop()}?space=${space}`)).status;
  }

  /** Resolves when a purge has ended, or lacks room. */
  async purge(): Promise<Body> {
    let report = (await this.ask('POST', '/cluster/purge', { wait_ms: 2_000 })).body;
    for (let asked = 1; report.state === 'running' && report.nodes[0]!.state !== 'waiting' && asked < 30; asked++)
      report = (await this.ask('POST', '/cluster/purge', { id: report.id, wait_ms: 2_000 })).body;
    return report;
  }

  async expectRoomAfterDeletion(): Promise<void> {
    expect(await this.forgetOne('kept')).toBe(204);
    expect((await this.ask('DELETE', '/spaces/bulk')).status).toBe(200);
    expect(await this.purge()).toMatchObject({ state: 'done' });
    expect(await this.storeOne()).toBe(201);
    await this.stop('SIGKILL');
    await this.start();
    expect((await this.ask('GET', '/spaces/kept')).body.memories).toBe(this.stored.get('kept')!.length);
  }
}

describe.runIf(missingSmallDisk === undefined)('a full node', { meta: { skipReason: missingSmallDisk } }, () => {
  test('that has filled its own disk purges one memory, and gets its room back by a deletion', async () => {
    const node = await new SmallNode(40).start();
    await node.fill('kept', 20_000, 2);
    expect(await node.fill('bulk', 20_000)).toBe('disk_full');
    expect(await node.forgetOne('bulk')).toBe(204);
    expect(await node.purge()).toMatchObject({ state: 'done' });
    expect(await node.fill('bulk', 20_000)).toBe('disk_full');
    await node.expectRoomAfterDeletion();
  });

  test('forgets half of its small memories by a filter, and purges them', async () => {
    const node = await new SmallNode(32).start();
    expect(await node.fill('bulk', 400)).toBe('disk_full');
    node.fillWithOtherFiles();
    let cursor: string | undefined;
    let left = node.stored.get('bulk')!.length;
    do {
      const { status, body } = await node.ask('POST', '/spaces/bulk/forget', { tag: 'odd', confirm: true, cursor });
      expect(status, JSON.stringify(body)).toBe(200);
      cursor = body.next;
      left -= body.matched;
    } while (cursor !== undefined);
    expect(await node.purge()).toMatchObject({ state: 'done' });
    expect(readFileSync(join(node.disk.directory, 'data/store/data.mdb')).includes('swordfish')).toBe(false);
    expect((await node.ask('GET', '/spaces/bulk')).body.memories).toBe(left);
  });

  test.each(['SIGTERM', 'SIGKILL'] as const)('starts after %s on a disk without a free byte', async (signal) => {
    const node = await new SmallNode(48).start();
    await node.fill('kept', 20_000, 5);
    await node.fill('bulk', 20_000, 20);
    node.fillWithOtherFiles();
    await expect.poll(node.storeOne, soon).toBe(507);
    await node.stop(signal);
    node.fillWithOtherFiles();
    await node.start();
    expect(await node.storeOne()).toBe(507);
    await node.expectRoomAfterDeletion();
  });

  test('purges in place if its store is larger than all the room that it can make', async () => {
    const node = await new SmallNode(96).start();
    await node.ask('POST', '/memory', { content: 'the password is hunter2', tags: ['leak'] });
    await node.fill('kept', 20_000, 2);
    await node.fill('bulk', 20_000, 40);
    expect(await node.purge()).toMatchObject({ state: 'done' });
    node.fillWithOtherFiles();
    await expect.poll(node.storeOne, soon).toBe(507);
    const file = join(node.disk.directory, 'data/store/data.mdb');
    const { ino } = statSync(file);
    expect(readFileSync(file).includes('hunter2')).toBe(true);
    expect((await node.ask('POST', '/spaces/default/forget', { tag: 'leak', confirm: true })).body.matched).toBe(1);
    expect(await node.purge()).toMatchObject({ state: 'done' });
    expect([readFileSync(file).includes('hunter2'), statSync(file).ino]).toEqual([false, ino]);
    await node.expectRoomAfterDeletion();
  });
});
