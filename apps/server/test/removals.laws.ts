/**
 * Takes the paths that remove, replace or hide a memory in a random order, among bystanders with equal and similar texts.
 * Some of them differ from a target in nothing but their id. What disappears must be what the response and the dry run report, and
 * must be named by the call or derived from what it names.
 */
import { join } from 'node:path';
import { Random } from '@engram/kernel';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { nightly, seeds } from '../../../tools/testing/test-tier.js';
import { startNotesLab, type NotesLab } from './notes-lab.js';
import { quickFetch } from '@engram/api/test/quick-tier';

let lab: NotesLab;
beforeAll(async () => void (lab = await startNotesLab()));
afterAll(() => lab.close());

type Listed = Awaited<ReturnType<NotesLab['list']>>[number];
type Fact = { id: string; content: string; expires?: string };
type World = Awaited<ReturnType<typeof newWorld>>;

interface Removal {
  /** The ids that the call names, and those that are derived from them, by the test's own records. */
  readonly meant: readonly string[];
  /** Returns how many the response reports. */
  readonly run: () => Promise<number>;
  readonly dryRun?: () => Promise<number>;
}

const rules = ['Run the tests before committing', 'Do not create a PR', 'The staging database listens on port 5432'];
const sum = (...counts: unknown[]): number => counts.reduce<number>((all, count) => all + Number(count ?? 0), 0);

async function newWorld(seed: number) {
  const [random, space] = [Random.fromSeed(seed), `removals-${seed}`];
  const at = (path: string) => join(lab.home, space, path);
  for (const name of ['shop', 'mill']) lab.repository(`${space}/${name}`, `git@git.example:acme/${name}`);
  const client = lab.client(space);
  const [tools, neighbour] = [await lab.agent(space, `${space}/shop`), await lab.agent(space, `${space}/mill`)];
  let count = 0;
  /** The texts that have bystanders. */
  const surrounded = new Set<string>();

  async function engram(...argv: string[]) {
    const where = argv[0] === 'spaces' ? [] : ['--space', space];
    const { out, err } = await lab.engram([...argv, ...where, '--json'], { env: { CLAUDE_PROJECT_DIR: at('mill') } });
    return out === '' ? expect.fail(err) : JSON.parse(out);
  }
  const find = async (is: (memory: Listed) => boolean) => (await lab.list(space)).filter(is).map(({ id }) => id);

  /** Writes the transcript of one exchange, which may store a fact. */
  function chat(name: string, reply: string, fact?: Fact, request = `About ${name}`): string {
    const call = [
      [
        'assistant',
        [{ type: 'tool_use', id: 'call', name: 'mcp__engram__remember', input: { content: fact?.content } }],
      ],
      [
        'user',
        [
          {
            type: 'tool_result',
            tool_use_id: 'call',
            content: JSON.stringify({ id: fact?.id, expires: fact?.expires }),
          },
        ],
      ],
    ];
    const lines = [['user', request], ...(fact ? call : []), ['assistant', reply]].map(([type, content], n) =>
      JSON.stringify({ parentUuid: null, uuid: `${name}-${n}`, cwd: at('shop'), type, message: { content } }),
    );
    lab.write(`${space}/${name}.jsonl`, `${lines.join('\n')}\n`);
    return at(`${name}.jsonl`);
  }
  async function captured(...given: Parameters<typeof chat>): Promise<string[]> {
    const source = chat(...given);
    await engram('import', source);
    const exchanges = await lab.list(space, 'turn.');
    return exchanges.filter(({ metadata }) => metadata?.['source'] === source).map(({ id }) => id);
  }

  /** Stores a memory that differs from another only in its id. */
  async function twinOf(id: string, changes: object): Promise<string> {
    const { content, tags, whenMs, metadata } = (await client.get(id))!;
    return (await client.remember(content, { tags, whenMs, metadata, ...changes })).id;
  }

  /**
   * Stores a memory, its twin, maybe an exchange that stored it, and bystanders. In the quick tier, targets share one text and its
   * bystanders, except those of paths that go by the text.
   */
  async function newTarget(
    kind = random.pick(['fact', 'key', 'record']),
    { hasOwnText = process.env['TEST_TIER'] !== 'quick' } = {},
  ) {
    const name = `n${++count}`;
    const rule = random.pick(rules);
    const content = hasOwnText ? `${rule} for ${name}` : `${rules[2]} for all`;
    const details = { tags: [name], ...(kind === 'record' && { metadata: { user: 'ada' } }) };
    const store = () => (kind === 'fact' ? tools : client).remember(content, details);
    const { id } = await (kind === 'key' ? client.put(name, content, details) : store());
    const twins = kind === 'key' ? [] : [await twinOf(id, random.pick([{}, { id: `twin-${name}` }]))];
    await Promise.all([
      client.put(`${name}/bo`, content),
      client.remember(content, { id: `turn.${name}`, metadata: { user: 'cy', engram_facts: [id] } }),
      ...(surrounded.has(content)
        ? []
        : [
            client.remember(content, { metadata: { user: 'bo' } }),
            neighbour.remember(content),
            tools.remember(`${content}, except on Fridays`),
          ]),
    ]);
    surrounded.add(content);
    await engram(
      'import',
      chat(`${name}-aside`, `${random.pick(['No longer true:', 'The font was missing.'])} ${content}`),
    );
    await engram('import', chat(`${name}-dictated`, 'Noted.', undefined, `Remember that ${content}`));
    const exchanges = random.chance(0.7) ? await captured(name, 'Noted.', { id, content }) : [];
    return { id, name, content, twins, exchanges };
  }

  function importing(meant: readonly string[], ...argv: string[]): Removal {
    const counted = async (fields: string[], ...more: string[]) => {
      const summary = await engram('import', ...argv, ...more);
      return sum(...fields.map((field) => summary[field]));
    };
    return {
      meant,
      dryRun: () => counted(['to_remove', 'to_replace', 'to_supersede'], '--dry-run'),
      run: () => counted(['removed', 'replaced', 'superseded']),
    };
  }

  /** By id, whether a memory still counts for an agent. */
  async function state(): Promise<Map<string, boolean>> {
    const all = await lab.list(space);
    const memories = new Map(all.map(({ id, superseded }) => [id, superseded !== true]));
    const corrected = new Set(all.flatMap(({ content, superseded }) => (superseded ? content : [])));
    for (const { id, content, superseded, metadata } of all) {
      if (superseded || !corrected.has(content)) continue;
      const listed = await tools.call('list_memories', { id, project: metadata?.['engram_project'] });
      memories.set(id, listed.memories[0].superseded !== true);
    }
    return memories;
  }
  return {
    random,
    space,
    at,
    client,
    tools,
    engram,
    find,
    chat,
    captured,
    newTarget,
    twinOf,
    importing,
    state,
    surrounded,
  };
}

const paths: Record<string, (world: World) => Promise<Removal>> = {
  async 'forget by id'(world) {
    const { id, exchanges } = await world.newTarget();
    const run = () => world.engram('forget', id).then((said) => sum(said.forgotten, said.exchanges));
    const dryRun = async () => (await world.engram('forget', id, '--dry-run')).would_forget.length;
    return { meant: [id, ...exchanges], run, dryRun };
  },
  async 'forget by key'(world) {
    const { id, name, exchanges } = await world.newTarget('key');
    return {
      meant: [id, ...exchanges],
      dryRun: async () => (await world.engram('forget', '--key', name, '--dry-run')).would_forget.length,
      run: () => world.engram('forget', '--key', name).then((said) => sum(said.forgotten, said.exchanges)),
    };
  },
  async 'forget over HTTP'(world) {
    const { id, name, exchanges } = await world.newTarget();
    const path = id.startsWith(':key:') ? `keyed-memory?key=${name}&` : `memory/${id}?`;
    const url = `${lab.url}/api/v1/${path}space=${world.space}`;
    const send = (query = '') => quickFetch(url + query, { method: 'DELETE' });
    return {
      meant: [id, ...exchanges],
      dryRun: async () => (await (await send('&dry_run=true')).json()).would_forget.length,
      run: () => send().then(({ ok, headers }) => sum(ok, headers.get('x-engram-exchanges'))),
    };
  },
  async 'forget of a pin'({ newTarget, twinOf, client, engram }) {
    const { id, name, exchanges } = await newTarget('record');
    const { metadata } = (await client.get(id))!;
    const pin = await twinOf(id, { tags: [name, 'pinned'], metadata: { ...metadata, 'engram.supersedes': id } });
    return {
      meant: [id, pin, ...exchanges],
      dryRun: async () => (await engram('forget', pin, '--dry-run')).would_forget.length,
      run: () => engram('forget', pin).then((said) => sum(said.forgotten, said.pins, said.exchanges)),
    };
  },
  async 'forget by filter'({ newTarget, engram }) {
    const { id, name, twins, exchanges } = await newTarget();
    return {
      meant: [id, ...twins, ...exchanges],
      dryRun: async () => (await engram('forget', '--tag', name, '--dry-run')).matched,
      run: async () => (await engram('forget', '--tag', name, '--yes')).forgotten,
    };
  },
  async "an agent's forget"({ newTarget, tools }) {
    const { id, exchanges } = await newTarget(undefined, { hasOwnText: true });
    const run = () => tools.call('forget', { id }).then((said) => sum(said.forgotten, said.copies, said.exchanges));
    const dryRun = async () => (await tools.call('forget', { id, dry_run: true })).would_forget.length;
    return { meant: [id, ...exchanges], run, dryRun };
  },
  async 'forget of a replaced version'({ newTarget, tools, client }) {
    const { id, name, content } = await newTarget('key');
    await client.put(name, content);
    return { meant: [], run: async () => sum((await tools.call('forget', { id })).forgotten) };
  },
  async "an agent's correction"({ newTarget, tools }) {
    const { id, name } = await newTarget(undefined, { hasOwnText: true });
    const run = async () => sum(1, (await tools.remember(`Ask about ${name}`, { supersedes: id })).copies_replaced);
    return { meant: [id], run };
  },
  async put({ newTarget, client }) {
    const { id, name } = await newTarget('key');
    return { meant: [id], run: () => client.put(name, rules[0], { ifVersion: id }).then(() => 1) };
  },
  async sync({ random, space, at, engram, tools, importing }) {
    const write = (file: string, ...lines: string[]) => lab.write(`${space}/${file}.md`, `- ${lines.join('\n- ')}`);
    const lines = [rules[0], 'The cache has 4 shards', 'Backups of staging go to the cellar'];
    for (const file of ['mill/a', 'shop/a', 'shop/b']) write(file, ...lines);
    for (const project of ['mill', 'shop']) await engram('import', at(project), '--sync');
    const [ids, all] = [[] as string[], await lab.list(space)];
    for (const line of lines) {
      const [{ id }] = all.filter(
        ({ content, metadata }) => content.endsWith(line) && metadata?.['source'] === 'shop/a.md',
      );
      ids.push(line === rules[0] ? id : (await tools.remember(`Not so: ${line}`, { supersedes: id })).id);
    }
    const shards = random.pick([4, 8, 16]);
    write('shop/a', `The cache has ${shards} shards`, 'Backups of production go to the cellar');
    return importing(ids.slice(0, shards === 4 ? 1 : 2), at('shop'), '--sync');
  },
  async 'import of a chat that has grown'({ captured, chat, importing }) {
    await captured('twin', rules[1]);
    return importing(await captured('growing', rules[1]), chat('growing', `${rules[1]}, but push`));
  },
  async 'import of a chat that stored a forgotten fact'({ newTarget, captured, chat, client, importing }) {
    const fact = await newTarget('fact');
    await captured('late', 'Wait.');
    await client.forget(fact.id);
    return importing([], chat('late', 'Noted.', fact));
  },
  async 'import of a chat whose fact has expired'({ captured, chat, client, importing }) {
    const expires = new Date(Date.now() + 1_000).toISOString();
    const { id, content } = await client.remember(rules[0], { metadata: { 'engram.expires_at': expires } });
    await captured('expired', 'Noted.', { id, content, expires });
    await expect.poll(() => client.get(id), { timeout: 120_000 }).toBeUndefined();
    return importing([], chat('expired', 'Noted.', { id, content, expires }));
  },
  async 'import of keys'({ space, at, client, newTarget, engram, importing }) {
    const { name, content } = await newTarget('key');
    const source = lab.client(`${space}-source`);
    const exported = async (...keys: string[]) => {
      for (const [n, key] of keys.entries()) await source.put(key, `${content} ${n}`);
      lab.write(`${space}/keys.jsonl`, (await lab.engram(['export', '--space', `${space}-source`])).out);
      return at('keys.jsonl');
    };
    await engram('import', await exported('imported'));
    return importing([(await client.getByKey('imported'))!.id], await exported(name, name, 'imported'));
  },
  async 'merge and split of projects'({ newTarget, engram, find }) {
    const { id, name, exchanges } = await newTarget('fact', { hasOwnText: true });
    const run = async () => {
      await engram('projects', 'merge', 'shop');
      const { moved } = await engram('projects', 'split', 'shop', '--take', id);
      // The exchange moves with its fact, to another id.
      return sum(moved, (await find(({ content }) => content.startsWith(`User: About ${name}\n`))).length);
    };
    return { meant: [id, ...exchanges], run };
  },
  async consolidation({ client, engram }) {
    for (const day of [1, 2, 3]) await client.remember(rules[2], { whenMs: day * 86_400_000 });
    return { meant: [], run: () => engram('patterns').then(() => 0) };
  },
  async 'deletion of the space'({ newTarget, space, engram, find, surrounded }) {
    await newTarget();
    surrounded.clear();
    const counted = (flag: string) => async () => (await engram('spaces', 'delete', space, flag)).memories;
    return { meant: await find(() => true), dryRun: counted('--dry-run'), run: counted('--yes') };
  },
};

test.each(seeds(1, 2, ...nightly(3, 4, 5, 6)))(
  'what disappears was reported, and was named or derived from what was named (seed %i) @slow',
  async (seed) => {
    const world = await newWorld(seed);
    for (const path of world.random.shuffle(Object.keys(paths))) {
      const { meant, run, dryRun } = await paths[path](world);
      const before = await world.state();
      const announced = await dryRun?.();
      if (dryRun) expect.soft(await world.state(), `the dry run of ${path}`).toEqual(before);
      const reported = await run().catch(String);
      const after = await world.state();
      const gone = [...before].flatMap(([id, counts]) => (!after.has(id) || (counts && !after.get(id)) ? id : []));
      expect.soft({ gone: gone.sort(), reported, announced }, path).toEqual({
        gone: meant.toSorted(),
        reported: gone.length,
        announced: dryRun && gone.length,
      });
    }
  },
);
