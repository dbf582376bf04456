/**
 * What `/docs` fills in. A form that is filled in succeeds as it is, and destroys nothing. So filters stay empty, as do the id of
 * what must exist, such as a backup, and the name of what would be deleted. If a default node lacks what an example needs, the
 * description of its operation begins with that.
 */

const draft = { content: 'Ada moved to Lisbon in May.', tags: ['people'] };
const question = 'Where did Ada move?';

interface Example {
  readonly parameters?: Readonly<Record<string, unknown>>;
  readonly body?: unknown;
}

/** By the id of the operation. */
const examples: Readonly<Record<string, Example>> = {
  storeMemory: { body: draft },
  storeBatch: { body: [draft, { key: 'ada/city', content: 'Lisbon' }] },
  recall: { body: { cue: { text: question } } },
  recallStream: { body: { cue: { text: question } } },
  recallByQuery: { parameters: { q: question } },
  recallStreamByQuery: { parameters: { q: question } },
  getSpace: { parameters: { space: 'default' } },
  setSpacePolicy: { body: { partition_policy: 'majority' } },
  forgetMatching: { parameters: { space: 'default' }, body: { tag: 'people', confirm: false } },
  resolveConflicts: { body: { strategy: 'keep_both', memory_space: 'default' } },
  promoteReplica: { body: {} },
  setReplicationConfig: { body: { partition_policy: 'majority' } },
  forceMinorityMode: { body: { enabled: false } },
  createKey: { body: { name: 'example', roles: ['reader'], spaces: ['default'], expires_in: '1h' } },
  rotateKey: { body: { overlap: '24h' } },
  createBackup: { body: { description: 'Before the upgrade' } },
  restore: { body: {} },
  purge: { body: {} },
  mcp: { body: { jsonrpc: '2.0', id: 1, method: 'tools/list' } },
};

interface Operation {
  readonly operationId: string;
  readonly parameters?: readonly { readonly name: string; example?: unknown }[];
  readonly requestBody?: { readonly content: Readonly<Record<string, { example?: unknown }>> };
}

/** Replaces the examples that the operations have from their schemas, which fit one field each and do not fit together. */
export function setExamples(document: { readonly paths?: object }): void {
  const operations = Object.values(document.paths ?? {}).flatMap((path) => Object.values<Operation>(path));
  for (const { operationId, parameters = [], requestBody } of operations) {
    const example = examples[operationId.replace(/Alias$/, '')];
    for (const parameter of parameters) parameter.example = example?.parameters?.[parameter.name];
    for (const [type, content] of Object.entries(requestBody?.content ?? {}))
      content.example = type === 'application/x-ndjson' ? `${JSON.stringify(draft)}\n` : example?.body;
  }
}
