/** The official client talks to the tools in each revision of MCP, through the SDK's entry point for standard input and output. */
import { Client, InMemoryTransport } from '@modelcontextprotocol/client';
import { SUPPORTED_PROTOCOL_VERSIONS } from '@modelcontextprotocol/server';
import { serveStdio } from '@modelcontextprotocol/server/stdio';
import { expect, onTestFinished, test } from 'vitest';
import { memoryTools } from './memory-tools.js';

const stateless = '2026-07-28';
const revisions = [...SUPPORTED_PROTOCOL_VERSIONS, stateless];
const projectAt = (url?: string) => (url === undefined ? undefined : { name: url, ids: [url] });
const byRoots = async (roots) => projectAt((await roots())[0]);

/** The memories are a mock, because only what the tools send to a node matters here. */
async function connect(revision: string, folder: (() => string) | undefined, project = byRoots) {
  const [stored, warnings] = [[], []];
  const memories = {
    recall: async () => ({ memories: [], partial: false, missing: [] }),
    list: async () => ({ memories: [] }),
    remember: async (content, { metadata }) => {
      stored.push(metadata);
      return { id: 'a', content, tags: [], whenMs: 0, storedAtMs: 0 };
    },
  };
  const [near, far] = InMemoryTransport.createLinkedPair();
  const server = serveStdio(() => memoryTools(memories, { project, warn: (said) => warnings.push(said) }), {
    transport: far,
  });
  const negotiation =
    revision === stateless
      ? { versionNegotiation: { mode: { pin: revision } } }
      : { supportedProtocolVersions: [revision] };
  const capabilities = folder ? { roots: { listChanged: true } } : {};
  const client = new Client({ name: 'editor', version: '1' }, { capabilities, ...negotiation });
  if (folder) client.setRequestHandler('roots/list', () => ({ roots: [{ uri: folder() }] }));
  await client.connect(near);
  onTestFinished(() => client.close().then(() => server.close()));
  expect(client.getNegotiatedProtocolVersion()).toBe(revision);
  const remember = async () =>
    (await client.callTool({ name: 'remember', arguments: { content: 'Tea' } })).structuredContent;
  return { client, stored, warnings, remember };
}

test.each(revisions)('a memory gets the project and the name of a client of %s', async (revision) => {
  const { stored, remember } = await connect(revision, () => 'file:///clinic');
  await remember();
  expect(stored).toMatchObject([{ engram_project: 'file:///clinic', written_by: 'editor' }]);
});

test.each(['2025-11-25', stateless])('a client of %s without folders can remember', async (revision) => {
  const { stored, remember } = await connect(revision, undefined);
  await remember();
  expect(stored).toEqual([{ written_by: 'editor' }]);
});

test.each(['2025-11-25', stateless])(
  'a client of %s that opens another folder changes its project',
  async (revision) => {
    let folder = 'file:///clinic';
    const { client, stored, remember } = await connect(revision, () => folder);
    await remember();
    folder = 'file:///shop';
    if (revision !== stateless) await client.sendRootsListChanged();
    await remember();
    expect(stored.map((metadata) => metadata.engram_project)).toEqual(['file:///clinic', 'file:///shop']);
  },
);

test('a client is not asked for its folders if the environment names the project', async () => {
  const named = async () => projectAt('named');
  const { stored, remember } = await connect(stateless, () => expect.unreachable(), named);
  await remember();
  expect(stored).toMatchObject([{ engram_project: 'named' }]);
});

const noFolder = () => {
  throw new Error('no folders');
};

test('an agent is told if its client refuses to name its folders', async () => {
  const { remember } = await connect('2025-11-25', noFolder);
  expect((await remember()).warning).toContain('belongs to no project');
});

test('a client that has given up a call for its folders is not asked again, and gets the project of the directory @slow', async () => {
  const orDirectory = async (roots) => projectAt((await roots())[0] ?? 'directory');
  const { stored, remember } = await connect(stateless, noFolder, orDirectory);
  await expect(remember()).rejects.toThrow('no folders');
  expect((await remember()).warning).not.toContain('did not store');
  expect((await remember()).warning).toContain('the project is directory');
  expect(stored).toMatchObject([{ engram_project: 'directory' }, { engram_project: 'directory' }]);
});

test('a remember that the client has given up is told to the user, and once to the agent @slow', async () => {
  const { client, stored, warnings, remember } = await connect(stateless, noFolder);
  await client.listTools();
  const recall = async () => (await client.callTool({ name: 'recall', arguments: { query: 'tea' } })).structuredContent;
  await expect(remember()).rejects.toThrow('no folders');
  expect((await recall()).warning).toContain('did not store "Tea"');
  expect((await recall()).warning).toBeUndefined();
  expect([stored, warnings]).toEqual([[], [expect.stringContaining('has stored nothing')]]);
});

test('the result of every tool can have the warning of a lost text', async () => {
  const { tools } = await (await connect(stateless, undefined)).client.listTools();
  expect(tools.filter(({ outputSchema }) => !('warning' in outputSchema.properties))).toEqual([]);
});

test('calls at the same moment all get the project of the folder', async () => {
  const { stored, remember } = await connect(stateless, () => 'file:///clinic');
  await Promise.all([remember(), remember(), remember()]);
  expect(stored.map((metadata) => metadata.engram_project)).toEqual(Array(3).fill('file:///clinic'));
});
