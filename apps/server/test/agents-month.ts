/**
 * A generated month of two people with agents in two projects, beside records with equal texts. They share the projects' facts, and
 * each has personal ones with the same words. The agents remember, repeat in eleven ways, correct, return to an old value and forget,
 * and make every call that a response offers. After each step:
 *
 * - the present value of each fact is recalled and opens sessions, and no earlier value does, nor another project's or person's;
 * - nothing has changed that the step did not name or derive.
 */
import { memoryTools } from '@engram/agents/mcp';
import { textKey } from '@engram/agents/repeats';
import { Random } from '@engram/kernel';
import { Client, InMemoryTransport } from '@modelcontextprotocol/client';
import { expect, onTestFinished } from 'vitest';
import { notesAbout } from '@engram/agents/hooks/project-notes';

type Memories = Parameters<typeof memoryTools>[0];

const subjects = [
  { question: 'staging database port', values: [5433, 6544, 6432].map((n) => `The staging database has port ${n}`) },
  {
    question: 'run the tests',
    values: ['Run the tests with npm', 'Tests run by just check', 'Run all tests in Bazel'],
  },
  { question: 'login sessions', values: [30, 14, 7].map((n) => `Login sessions last ${n} days`) },
];
const habit = {
  question: 'language of answers',
  values: ['German', 'Dutch', 'Welsh'].map((name) => `Write answers in ${name}`),
};
const projects = ['shop', 'clinic'].map((name) => ({ name, ids: [name], clone: { id: name } }));

async function connect(memories: Memories, name: string, project: (typeof projects)[number]) {
  const client = new Client({ name, version: '1' });
  const [near, far] = InMemoryTransport.createLinkedPair();
  await Promise.all([memoryTools(memories, { project: async () => project }).connect(far), client.connect(near)]);
  onTestFinished(() => client.close());
  const call = async (tool: string, given: object) => {
    const { structuredContent, content, isError } = await client.callTool({ name: tool, arguments: given });
    if (isError) throw new Error(JSON.stringify(content));
    const offered = /call forget with (\{.*?\})/.exec(structuredContent.warning ?? '')?.[1];
    if (offered !== undefined) await call('forget', JSON.parse(offered));
    return structuredContent;
  };
  return call;
}

/** Stores what an application, an import and an agent with a source leave with each text, in each project and in none. */
async function storeBystanders(memories: Memories): Promise<Set<string>> {
  const drafts = [...subjects, habit].flatMap(({ values }, subject) =>
    values.flatMap((content, value) => {
      const name = `${subject}${value}`;
      const inProjects = projects.flatMap(({ name: project }, at) => [
        { id: `note.0000000${at}.0123456789abcdef.${name}`, metadata: { engram_project: project, source: 'notes.md' } },
        { metadata: { engram_project: project } },
      ]);
      const details = [{}, { id: `row-${name}` }, ...inProjects];
      return details.map((each) => memories.remember(content, each));
    }),
  );
  return new Set((await Promise.all(drafts)).map(({ id }) => id));
}

/** The memories as each person's agents reach them, and as an operator does. */
export type Views = Record<'ada' | 'bo' | 'operator', Memories>;

/** @param afterStep May cause faults. */
export async function playMonth(views: Views, seed: number, steps: number, afterStep = async (_: number) => {}) {
  const random = Random.fromSeed(seed);
  const memories = views.operator;
  const bystanders = await storeBystanders(memories);
  const seats = [];
  for (const project of projects)
    for (const person of ['ada', 'bo'])
      seats.push({ project, person, agent: await connect(views[person], person, project) });
  // Each value in `history` has the ids that the agents were given for it. The last is the present one.
  const factAt = (subject, name: string, own, tags: string[] = []) => ({
    ...subject,
    name,
    tags,
    seats: own,
    agents: own.map(({ agent }) => agent),
    history: [],
  });
  const facts = [
    ...projects.flatMap((project) =>
      subjects.map((subject) =>
        factAt(
          subject,
          project.name,
          seats.filter((seat) => seat.project === project),
        ),
      ),
    ),
    ...['ada', 'bo'].map((name) =>
      factAt(
        habit,
        name,
        seats.filter(({ person }) => person === name),
        ['personal'],
      ),
    ),
  ];

  const tell = (fact, content: string, more = {}, agent = random.pick(fact.agents)) =>
    agent('remember', { content, ...more, tags: [...fact.tags, ...(more.tags ?? [])] });
  const say = async (...given: Parameters<typeof tell>) => (await tell(...given)).id;
  const valueOf = (fact, { content }) => fact.values.find((value) => textKey(value) === textKey(content));
  const otherValue = (fact) => random.pick(fact.values.filter((value) => value !== fact.history.at(-1).content));
  const ownHits = async (fact, agent = fact.agents[0]) => {
    const { memories: hits } = await agent('recall', { query: fact.question, limit: 100 });
    expect(hits.filter((hit) => hit.other_project)).toEqual([]);
    return hits.filter((hit) => hit.written_by && valueOf(fact, hit));
  };
  /** The id that recall shows, or one that the agent was given earlier. */
  const presentId = async (fact) =>
    random.chance(0.5) ? (await ownHits(fact))[0].id : random.pick(fact.history.at(-1).ids);
  const together = (fact, content: string) => Promise.all(fact.agents.map((agent) => say(fact, content, {}, agent)));

  const beginnings = {
    async remember(fact) {
      const content = random.pick(fact.values);
      fact.history.push({ content, ids: [await say(fact, content)] });
    },
    async 'remember with a date'(fact) {
      const content = random.pick(fact.values);
      fact.history.push({ content, ids: [await say(fact, content, { when: '2026-03-01' })] });
    },
    async 'remember at the same moment'(fact) {
      const content = random.pick(fact.values);
      fact.history.push({ content, ids: await together(fact, content) });
    },
  };
  async function repeat(fact, more = {}, spelled = (content: string) => content) {
    const { content, ids } = fact.history.at(-1);
    const { id, known } = await tell(fact, spelled(content), more);
    expect(known).toBe(true);
    ids.push(id);
  }
  /** It is another memory, so its forget leaves the fact. */
  async function sayApart(fact, content: string, more = {}) {
    const { id, known } = await tell(fact, content, more);
    expect(known).toBeUndefined();
    await fact.agents[0]('forget', { id });
  }
  const repeats = {
    repeat: (fact) => repeat(fact),
    'repeat with a tag': (fact) => repeat(fact, { tags: ['infra'] }),
    'repeat with a pin': (fact) => repeat(fact, { tags: ['pinned'] }),
    'repeat with a source': (fact) => repeat(fact, { source: random.pick(['README.md', 'setup.cfg']) }),
    'repeat with an expiry': (fact) => repeat(fact, { expires: random.pick(['2098-01-01', '2099-01-01']) }),
    'repeat with keywords': (fact) => repeat(fact, {}, (content) => `${content}\nMatters for: onboarding`),
    'repeat in another spelling': (fact) => repeat(fact, {}, (content) => ` ${content.replace(' ', '  ')}.`),
    'repeat with another date': (fact) => sayApart(fact, fact.history.at(-1).content, { when: '2026-04-01' }),
    'repeat in other words': (fact) => sayApart(fact, `${fact.history.at(-1).content}, as agreed`),
    async 'repeat at the same moment'(fact) {
      const { content, ids } = fact.history.at(-1);
      ids.push(...(await together(fact, content)));
    },
  };
  // More than a version lists. It takes long, so a month has it once.
  async function repeatOften(fact) {
    for (let turn = 0; turn < 60; turn++) await repeat(fact, { tags: [`t${turn}`] });
  }
  const changes = {
    async correct(fact) {
      const content = otherValue(fact);
      fact.history.push({ content, ids: [await say(fact, content, { supersedes: await presentId(fact) })] });
    },
    async 'say another value, and then say it again as a correction'(fact) {
      const [content, supersedes] = [otherValue(fact), await presentId(fact)];
      fact.history.push({ content, ids: [await say(fact, content), await say(fact, content, { supersedes })] });
    },
    async forget(fact) {
      await random.pick(fact.agents)('forget', { id: await presentId(fact) });
      fact.history.length = 0;
    },
  };

  async function state(): Promise<Map<string, string>> {
    const { memories: all, superseded = [] } = await memories.list({ limit: 1_000 });
    return new Map(all.map(({ id }) => [id, superseded.includes(id) ? 'superseded' : 'current']));
  }

  // Every way of repeating comes up, and the next step mostly ends the value.
  const ways = [...Object.entries(repeats), ['repeat 60 times', repeatOften]];
  const due = random.shuffle(ways);
  const story: string[] = [];
  let before = await state();
  let repeated;
  for (let step = 0; step < steps || due.length > 0 || repeated; step++) {
    const fact = repeated ?? random.pick(facts);
    const repeatsNow = fact.history.length > 0 && random.chance(repeated ? 0.2 : 0.8);
    const [name, move] = repeatsNow
      ? (due.pop() ?? random.pick(Object.entries(repeats)))
      : random.pick(Object.entries(fact.history.length === 0 ? beginnings : changes));
    repeated = repeatsNow ? fact : undefined;
    story.push(`${name} (${fact.name}, ${fact.question})`);
    const mayChange = fact.history.slice(name === 'forget' ? 0 : -1).flatMap(({ ids }) => ids);
    await move(fact);

    const after = await state();
    const changed = [...before].filter(([id, was]) => after.get(id) !== was && !mayChange.includes(id));
    expect(changed, `changed without being named, after: ${story.join('; ')}`).toEqual([]);
    expect([...bystanders].filter((id) => after.get(id) !== 'current')).toEqual([]);
    if (name === 'forget')
      expect(
        mayChange.filter((id) => after.has(id)),
        'forgotten versions',
      ).toEqual([]);
    before = after;

    // Other facts have no changed memory, so the same one of the other project or person stands for them.
    for (const each of facts.filter(({ question }) => question === fact.question)) {
      const present = each.history.slice(-1).map(({ content }) => content);
      const { person, project, agent } = random.pick(each.seats);
      const { facts: notes } = await notesAbout((cue, limit) => views[person].recall(cue, { limit }), project);
      const values = {
        recalled: [...new Set((await ownHits(each, agent)).map((hit) => valueOf(each, hit)))],
        opening: notes.flatMap((note) => valueOf(each, note) ?? []),
      };
      expect(values, `present values of ${each.name}, after: ${story.join('; ')}`).toEqual({
        recalled: present,
        opening: present,
      });
    }
    await afterStep(step);
  }
}
