/**
 * A generated month of two agents in each of two projects, beside records with equal texts. The agents remember, repeat, correct,
 * return to an old value and forget, and make every call that a response offers. After each step:
 *
 * - the present value of each fact is recalled and opens sessions, and no earlier value does;
 * - nothing has changed that the step did not name or derive.
 */
import { memoryTools } from '@engram/agents/mcp';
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
  const drafts = subjects.flatMap(({ values }, subject) =>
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

/** @param afterStep May cause faults. */
export async function playMonth(memories: Memories, seed: number, steps: number, afterStep = async (_: number) => {}) {
  const random = Random.fromSeed(seed);
  const bystanders = await storeBystanders(memories);
  const facts = [];
  for (const project of projects) {
    const agents = [await connect(memories, 'editor', project), await connect(memories, 'terminal', project)];
    // Each value in `history` has the ids that the agents were given for it. The last is the present one.
    for (const subject of subjects) facts.push({ ...subject, project, agents, history: [] });
  }

  const say = (fact, content: string, more = {}, agent = random.pick(fact.agents)) =>
    agent('remember', { content, ...more }).then(({ id }) => id);
  const otherValue = (fact) => random.pick(fact.values.filter((value) => value !== fact.history.at(-1).content));
  const ownHits = async (fact) => {
    const { memories: hits } = await fact.agents[0]('recall', { query: fact.question, limit: 100 });
    return hits.filter((hit) => hit.written_by && !hit.other_project && fact.values.includes(hit.content));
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
    async 'remember at the same moment'(fact) {
      const content = random.pick(fact.values);
      fact.history.push({ content, ids: await together(fact, content) });
    },
  };
  const moves = {
    async repeat(fact) {
      const { content, ids } = fact.history.at(-1);
      ids.push(await say(fact, content, random.pick([{}, {}, { tags: ['pinned'] }, { tags: ['infra'] }])));
    },
    async 'repeat at the same moment'(fact) {
      const { content, ids } = fact.history.at(-1);
      ids.push(...(await together(fact, content)));
    },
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

  const search = (cue, limit) => memories.recall(cue, { limit });
  const story: string[] = [];
  let before = await state();
  for (let step = 0; step < steps; step++) {
    const fact = random.pick(facts);
    const [name, move] = random.pick(Object.entries(fact.history.length === 0 ? beginnings : moves));
    story.push(`${name} (${fact.project.name}, ${fact.question})`);
    const mayChange = fact.history.slice(name === 'forget' ? 0 : -1).flatMap(({ ids }) => ids);
    await move(fact);

    const after = await state();
    const changed = [...before].filter(([id, was]) => after.get(id) !== was && !mayChange.includes(id));
    expect(changed, `changed without being named, after: ${story.join('; ')}`).toEqual([]);
    expect([...bystanders].filter((id) => after.get(id) !== 'current')).toEqual([]);
    before = after;

    // Other facts have no changed memory, so the same one in the other project stands for them.
    for (const each of facts.filter(({ question }) => question === fact.question)) {
      const present = each.history.slice(-1).map(({ content }) => content);
      const { facts: notes } = await notesAbout(search, each.project);
      const values = {
        recalled: [...new Set((await ownHits(each)).map(({ content }) => content))],
        opening: notes.map(({ content }) => content).filter((content) => each.values.includes(content)),
      };
      expect(values, `present values in ${each.project.name}, after: ${story.join('; ')}`).toEqual({
        recalled: present,
        opening: present,
      });
    }
    await afterStep(step);
  }
}
