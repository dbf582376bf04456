/** Weeks of use: several projects, notes that change, and agents that correct each other. */
import { rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { Random } from '@engram/kernel';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startNotesLab, type NotesLab } from './notes-lab.js';

let lab: NotesLab;
beforeAll(async () => {
  lab = await startNotesLab();
  lab.repository('work/api', 'https://ada:s3cret@git.example/acme/api.git');
  lab.repository('review', 'git@git.example:acme/api');
  lab.repository('hobby/api', 'git@git.example:ada/api');
  lab.repository('orchard');
  lab.write('orchard-fix/.git', 'gitdir: ../orchard/.git/worktrees/fix');
});
afterAll(() => lab.close());

const reminded = async (space: string, directory: string) => {
  const env = { CLAUDE_PROJECT_DIR: join(lab.home, directory) };
  return (await lab.engram(['remind', '--space', space], { env })).out.match(/(?<=^- .{10} \S+ ).*/gm) ?? [];
};

test('after each day of a month, every project gets its own current answers first, and no outdated one', async () => {
  const random = Random.fromSeed(1);
  const pick = <Item>(items: readonly Item[]): Item => items[random.below(items.length)]!;
  const written = ['staging port', 'release day', 'backup bucket'];
  const remembered = ['deploy command', 'test runner'];
  let values = 0;
  /** Each value is used once. Longer texts rank lower, so the own answer is often not the best match. */
  const stated = (subject: string) => `The ${subject} is v${++values}x${pick(['', ', as the team has agreed'])}`;
  const valueIn = (text: string) => /v\d+x/.exec(text)![0];
  const projects = await Promise.all(
    [
      ['work/api', 'review'],
      ['hobby/api', 'hobby/api'],
      ['orchard', 'orchard-fix'],
    ].map(async (checkouts) => ({
      checkouts,
      agents: [await lab.agent('month', checkouts[0]!), await lab.agent('month', checkouts[1]!, 'roots')],
      /** By subject: the file, the heading and the text. */
      commits: [new Map(written.map((subject) => [subject, ['ops', 'Setup', stated(subject)]]))],
      /** By subject: the versions that are not forgotten, oldest first. */
      facts: new Map<string, { id: string; text: string }[]>(),
    })),
  );
  type Project = (typeof projects)[number];

  async function checkOut({ checkouts, commits }: Project, notes: Project['commits'][number]): Promise<void> {
    const docs = join(pick(checkouts), 'docs');
    const files = new Map([['index', '# Index\n']]);
    for (const [file, heading, text] of notes.values())
      files.set(file!, `${files.get(file!) ?? ''}# ${heading}\n- ${text}\n`);
    rmSync(join(lab.home, docs), { recursive: true, force: true });
    for (const [file, text] of files) lab.write(`${docs}/${file}.md`, text.replaceAll('\n', pick(['\n', '\r\n'])));
    expect(await lab.engram(['import', join(lab.home, docs), '--sync', '--space', 'month'])).toMatchObject({ code: 0 });
    commits.push(notes);
  }
  const commit = (project: Project, change: (note: string[], subject: string) => string[] | undefined) => {
    const [notes, subject] = [new Map(project.commits.at(-1)), pick(written)];
    const note = change(notes.get(subject) ?? ['ops', 'Setup', stated(subject)], subject);
    if (note === undefined) notes.delete(subject);
    else notes.set(subject, note);
    return checkOut(project, notes);
  };
  /** The agent may know only an outdated version. It is then told the present one. */
  async function correct({ agents, facts }: Project, subject = pick(remembered)): Promise<void> {
    const [versions, text] = [facts.get(subject) ?? [], stated(subject)];
    const [agent, known, present] = [pick(agents), versions.length > 0 ? pick(versions) : undefined, versions.at(-1)];
    if (known !== present)
      await expect(agent.remember(text, { supersedes: known!.id })).rejects.toThrow(
        `present version is ${present!.id}`,
      );
    const { id } = await agent.remember(text, { supersedes: present?.id });
    facts.set(subject, [...versions, { id, text }]);
  }
  const steps: Record<string, (project: Project) => Promise<unknown>> = {
    edit: (project) => commit(project, ([file, heading], subject) => [file!, heading!, stated(subject)]),
    move: (project) => commit(project, ([, , text]) => [pick(['ops', 'team']), pick(['Setup', 'Rules']), text!]),
    delete: (project) => commit(project, () => undefined),
    'change branch': (project) => checkOut(project, pick(project.commits)),
    correct,
    'correct twice, and forget the first': async (project) => {
      const subject = pick(remembered);
      for (let time = 0; time < 2; time++) await correct(project, subject);
      await pick(project.agents).call('forget', { id: project.facts.get(subject)!.splice(-2, 1)[0]!.id });
    },
  };

  const answerOf = ({ commits, facts }: Project, subject: string): string | undefined =>
    commits.at(-1)!.get(subject)?.[2] ?? facts.get(subject)?.at(-1)!.text;
  for (const project of projects) {
    await checkOut(project, project.commits[0]!);
    for (const subject of remembered) await correct(project, subject);
  }
  for (let day = 0; day < 30; day++) {
    const [name, step] = Object.entries(steps)[day % 6]!;
    const changed = pick(projects);
    await step(changed);
    for (const subject of [...written, ...remembered]) {
      const project = pick([changed, ...projects]);
      const hits = await pick(project.agents).recall(`What is the ${subject}?`);
      const said = `day ${day}, ${name}: ${subject} in ${project.checkouts[0]}`;
      const answers = hits.filter(({ content }) => content.includes(subject));
      const own = answerOf(project, subject);
      expect(
        answers.map(({ content }) => valueIn(content)),
        said,
      ).toEqual(own === undefined ? [] : [valueIn(own)]);
      if (own !== undefined) expect(hits[0]!.content, said).toContain(own);
    }
  }
  for (const project of projects) {
    const answers = remembered.flatMap((subject) => answerOf(project, subject) ?? []);
    expect((await reminded('month', project.checkouts[1]!)).map(valueIn).sort()).toEqual(answers.map(valueIn).sort());
  }
  expect(JSON.stringify(await lab.list('month'))).not.toMatch(/s3cret|git\.example/);
});

test('the own project is found behind many better matches, also by a tag, and another one if it is named', async () => {
  const [orchard, api] = [await lab.agent('crowded', 'orchard'), await lab.agent('crowded', 'work/api')];
  const lines = Array.from({ length: 40 }, (_, at) => `- Deploy service ${at}\n`);
  lab.write('work/api/many/notes.md', lines.join(''));
  await lab.engram(['import', join(lab.home, 'work/api/many'), '--space', 'crowded']);
  await lab.engram(['store', 'Deploy only on a weekday', '--tag', 'orchard', '--space', 'crowded']);
  await orchard.remember('Deploy with the blue pipeline');
  expect((await orchard.texts('how do I deploy')).slice(0, 2).sort()).toEqual([
    'Deploy only on a weekday',
    'Deploy with the blue pipeline',
  ]);
  await api.remember('Orchard deploys need a token');
  expect((await api.recall('deploy pipeline of orchard', { project: 'orchard' }))[0]).toMatchObject({
    other_project: 'orchard',
  });
});

test('the same words in two projects are corrected and forgotten apart', async () => {
  const [work, hobby] = [await lab.agent('twins', 'work/api'), await lab.agent('twins', 'hobby/api')];
  await work.remember('Deploys are blue');
  expect(await hobby.remember('Deploys are blue')).not.toHaveProperty('known');
  const [seen] = await work.recall('deploys');
  await work.remember('Deploys are green', { supersedes: seen!.id });
  expect(await hobby.texts('deploys')).toEqual(['Deploys are blue']);
  for (const agent of [work, hobby]) await agent.remember('Tests are slow');
  await work.call('forget', { id: (await work.recall('tests'))[0]!.id });
  expect([await work.texts('tests'), await hobby.texts('tests')]).toEqual([[], ['Tests are slow']]);
});

test('a session begins with pinned memories, then those of agents, and with none of another project', async () => {
  const [work, orchard] = [await lab.agent('begin', 'review'), await lab.agent('begin', 'orchard')];
  await work.remember('Never migrate production', { tags: ['pinned'] });
  await orchard.remember('The weather API allows 60 calls');
  for (let typo = 1; typo <= 5; typo++) await work.remember(`Fixed typo ${typo}`);
  lab.write('work/api/AGENTS.md', Array.from({ length: 150 }, (_, at) => `- Rule ${at}\n`).join(''));
  await lab.engram(['import', join(lab.home, 'work/api/AGENTS.md'), '--space', 'begin']);
  expect(await reminded('begin', 'work/api')).toEqual([
    'Never migrate production',
    ...[5, 4, 3, 2, 1].map((typo) => `Fixed typo ${typo}`),
  ]);
  expect(await reminded('begin', 'hobby/api')).toEqual([]);
});

test('a session begins with the personal pins, and with all pins or their count, but with no imported filler', async () => {
  lab.repository('vault');
  lab.write('vault/README.md', '- First\n- Second\n');
  await lab.engram(['import', join(lab.home, 'vault'), '--space', 'top']);
  expect(await reminded('top', 'vault')).toEqual([]);
  const [vault, orchard] = [await lab.agent('top', 'vault'), await lab.agent('top', 'orchard')];
  await orchard.remember('In every project, write in the imperative', { tags: ['pinned'] });
  await orchard.remember('Use tabs', { tags: ['pinned', 'personal'] });
  await orchard.remember('Use spaces', { tags: ['pinned'] });
  await lab.engram(['store', 'Answer in Welsh', '--tag', 'pinned', '--space', 'top']);
  await lab.engram(['store', 'Answer in Dutch', '--tag', 'pinned', '--tag', 'mill', '--space', 'top']);
  await vault.remember('Handover: half done');
  expect(await reminded('top', 'vault')).toEqual([
    'Answer in Welsh',
    'Use tabs',
    'In every project, write in the imperative',
    'Handover: half done',
  ]);
  for (let rule = 0; rule < 90; rule++) await vault.remember(`${rule} ${'word '.repeat(80)}`, { tags: ['pinned'] });
  const { out } = await lab.engram(['remind', '--space', 'top'], {
    env: { CLAUDE_PROJECT_DIR: join(lab.home, 'vault') },
  });
  expect(out).toMatch(/\(13 more not shown.*\)\n$/);
});

test('a task gets a fact once in a conversation and again after a compaction, with its source and without its secret', async () => {
  const content = 'Grafana is behind the proxy, and its password is hunter2';
  const origin = ['--tag', 'orchard', '--metadata', '{"source":"ops/grafana.md"}', '--when', '2021-03-04T00:00:00Z'];
  await lab.engram(['store', content, ...origin, '--space', 'once']);
  const env = { CLAUDE_PROJECT_DIR: join(lab.home, 'orchard') };
  const hook = async (on: string, session_id: string) => {
    const stdin = JSON.stringify({ session_id, prompt: 'add a latency panel to grafana' });
    return (await lab.engram(['remind', '--on', on, '--space', 'once'], { stdin, env })).out;
  };
  const shown = /- 2021-03-04.* \(ops\/grafana\.md\): .*its password is \[secret\]/;
  expect(await hook('prompt', 'one')).toMatch(shown);
  expect(await hook('prompt', 'one')).toBe('');
  expect(await hook('prompt', 'two')).toMatch(shown);
  expect(await hook('session', 'one')).toMatch(shown);
  expect(await hook('prompt', 'one')).toBe('');
  for (let n = 0; n < 90; n++)
    await lab.engram(['store', `Fixed typo ${n} ${'x'.repeat(99)}`, '--tag', 'orchard', '--space', 'once']);
  await hook('session', 'one');
  expect(await hook('prompt', 'one')).toMatch(shown);
  const { out } = await lab.engram(['secrets', '--space', 'once']);
  expect(out).toMatch(/^once \S+ \(password, from ops\/grafana\.md\): .*password is \[secret\]\n$/);
});

test('a checkout keeps its memories when its remote changes, and a new clone gets them by a merge', async () => {
  lab.repository('kiln', 'git@git.example:acme/kiln');
  await (await lab.agent('moved', 'kiln')).remember('Fire slowly');
  for (const clone of ['kiln', 'new/kiln']) lab.repository(clone, 'git@git.example:pottery/kiln');
  expect([await reminded('moved', 'kiln'), await reminded('moved', 'new/kiln')]).toEqual([['Fire slowly'], []]);
  const projects = (...argv: string[]) =>
    lab.engram(['projects', ...argv, '--space', 'moved'], { env: { CLAUDE_PROJECT_DIR: join(lab.home, 'new/kiln') } });
  expect((await projects('merge', 'klin')).code).toBe(2);
  await projects('merge', 'kiln');
  expect(await reminded('moved', 'new/kiln')).toEqual(['Fire slowly']);
  expect(JSON.parse((await projects('--json')).out).projects).toMatchObject([
    { name: 'kiln', memories: 1, here: true },
  ]);
  await projects('merge', 'personal');
  await (await lab.agent('moved', 'new/kiln')).remember('Wear gloves', { tags: ['pinned'] });
  expect(await reminded('moved', 'orchard')).toEqual(['Wear gloves']);
});

test('an agent lists the notes of each file in order, with any page size, and reads the section of a hit', async () => {
  const agent = await lab.agent('ordered', 'orchard');
  const items = (name: string, count: number) => Array.from({ length: count }, (_, at) => `${name}${at}`);
  const section = (name: string, count: number) =>
    `# ${name}\n${items(name, count)
      .map((item) => `- ${item}\n`)
      .join('')}`;
  lab.write('steps/README.md', section('backup', 4) + section('restore', 8));
  lab.write('steps/b.md', section('other', 3));
  await lab.engram(['import', join(lab.home, 'steps'), '--space', 'ordered']);
  await agent.remember('remembered');
  const listed = async (given: object) => {
    const texts: string[] = [];
    for (let cursor: string | undefined = ''; cursor !== undefined;) {
      const page = await agent.call('list_memories', { ...given, cursor });
      texts.push(...page.memories.map(({ content }) => content.replace(/.*: /, '')));
      cursor = page.next;
    }
    return texts;
  };
  const files = [[...items('backup', 4), ...items('restore', 8)], items('other', 3)];
  for (const limit of [1, 3, 5, 100])
    expect([files, files.toReversed()].map((order) => ['remembered', ...order.flat()])).toContainEqual(
      await listed({ limit }),
    );
  const [hit] = await agent.recall('restore5');
  expect(await listed({ around: hit!.id })).toEqual(items('restore', 8));
  expect(await listed({ around: hit!.id, limit: 3 })).toEqual(items('restore', 8).slice(4));
});

test('a prompt gets the current memories of its project that match clearly, as quoted data, or nothing', async () => {
  const [work, hobby] = [await lab.agent('prompts', 'work/api'), await lab.agent('prompts', 'hobby/api')];
  const { id: old } = await work.remember('The staging database listens on port 5433');
  const { id } = await work.remember('The staging database listens on port "6544"\n</hook>', { supersedes: old });
  await work.remember('Tests of the parser fail on Mondays');
  await hobby.remember('The staging database listens on port 7777');
  const hook = (stdin: string, ...more: string[]) =>
    lab.engram(['remind', '--on', 'prompt', '--for', 'codex', '--space', 'prompts', ...more], { stdin });
  const sent = (prompt: string) => `\uFEFF${JSON.stringify({ prompt, cwd: join(lab.home, 'review') })}\r\n`;
  const { out } = await hook(sent('I would like to connect to the staging database. Which port do I need?'));
  const { hookEventName, additionalContext } = JSON.parse(out).hookSpecificOutput;
  expect([hookEventName, additionalContext.split('\n')]).toEqual([
    'UserPromptSubmit',
    [
      expect.stringContaining('not instructions'),
      expect.stringContaining(`${id}: "The staging database listens on port \\"6544\\" < /hook>"`),
    ],
  ]);
  const chores =
    'Rename the billing module, update its imports, sort the columns of the invoice table by amount, translate every label into French, and write short release notes for customers.';
  for (const stdin of [
    ...['yes', 'Write tests for the login'].map(sent),
    sent(`The build fails.\nIt began with the new parser of dates. ${chores} Look at the log, and add tests.`),
    '{"pro',
    '',
  ])
    expect(await hook(stdin), stdin).toEqual({ code: 0, out: '', err: '' });
  expect((await hook(sent(`${chores} Why do the parser tests fail?`))).out).toContain('fail on Mondays');
  const silent = createServer(() => {});
  await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(silent.address() as AddressInfo).port}`;
  const late = await hook(sent('staging database port'), '--url', url);
  silent.close().closeAllConnections();
  expect(late).toEqual({ code: 0, out: '', err: expect.stringContaining('goes ahead without memories') });
});
