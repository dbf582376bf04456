// A store for LangGraph: npm install @langchain/langgraph @langchain/core. Each item is the memory of a key.
import { EngramClient, type Memory } from '@engram/client';
import { Annotation, BaseStore, START, StateGraph } from '@langchain/langgraph';
import type {
  Item,
  ListNamespacesOperation,
  Operation,
  OperationResults,
  PutOperation,
  SearchOperation,
} from '@langchain/langgraph';

/** LangGraph allows no dot in the labels of a namespace. */
const pathOf = (namespace: string[]) => namespace.join('.');
const keyOf = ({ namespace, key }: Pick<Item, 'namespace' | 'key'>) => JSON.stringify([namespace, key]);

function itemOf({ content, metadata, whenMs, storedAtMs }: Memory): Item {
  const [namespace, key] = JSON.parse(metadata!['engram.key'] as string);
  return { namespace, key, value: JSON.parse(content), createdAt: new Date(whenMs), updatedAt: new Date(storedAtMs) };
}

const operators: Record<string, (value: unknown, operand: unknown) => boolean> = {
  $eq: (a, b) => a === b,
  $ne: (a, b) => a !== b,
  $gt: (a, b) => Number(a) > Number(b),
  $gte: (a, b) => Number(a) >= Number(b),
  $lt: (a, b) => Number(a) < Number(b),
  $lte: (a, b) => Number(a) <= Number(b),
  $in: (a, b) => (b as unknown[]).includes(a),
  $nin: (a, b) => !(b as unknown[]).includes(a),
};

const meets = (value: unknown, wanted: unknown) =>
  typeof wanted === 'object' && wanted !== null
    ? Object.entries(wanted).every(([name, operand]) => operators[name]?.(value, operand))
    : value === wanted;

class EngramStore extends BaseStore {
  readonly #memory: EngramClient;

  constructor(memory: EngramClient) {
    super();
    this.#memory = memory;
  }

  async batch<Operations extends Operation[]>(operations: Operations) {
    const results: unknown[] = [];
    for (const operation of operations) results.push((await this.#run(operation)) ?? null);
    return results as OperationResults<Operations>;
  }

  async #run(operation: Operation) {
    if ('namespacePrefix' in operation) return this.#search(operation);
    if ('value' in operation) return this.#put(operation);
    if (!('key' in operation)) return this.#namespaces(operation);
    const found = await this.#memory.getByKey(keyOf(operation));
    return found && itemOf(found);
  }

  async #put({ value, ...item }: PutOperation) {
    if (value === null) return this.#memory.forgetByKey(keyOf(item));
    const earlier = await this.#memory.getByKey(keyOf(item));
    const under = ['', ...item.namespace.map((_, at) => pathOf(item.namespace.slice(0, at + 1)))];
    const details = { metadata: { under }, ...(earlier && { whenMs: earlier.whenMs }) };
    await this.#memory.put(keyOf(item), JSON.stringify(value), details);
  }

  async #search({ namespacePrefix, query, filter = {}, offset = 0, limit = 10 }: SearchOperation) {
    const items = [];
    for await (const item of this.#items(namespacePrefix, query)) {
      if (items.length === offset + limit) break;
      if (Object.entries(filter).every(([name, wanted]) => meets(item.value[name], wanted))) items.push(item);
    }
    return items.slice(offset);
  }

  /** With a query, the best 1000. */
  async *#items(prefix: string[], text?: string): AsyncGenerator<Item & { score?: number }> {
    const match = { under: { eq: pathOf(prefix) } };
    if (text) {
      const { memories } = await this.#memory.recall({ text, match }, { limit: 1000 });
      for (const { memory, score, context } of memories) if (!context) yield { ...itemOf(memory), score };
    } else for await (const memory of this.#memory.all({ match })) yield itemOf(memory);
  }

  async #namespaces({ matchConditions = [], maxDepth, offset, limit }: ListNamespacesOperation) {
    const paths = new Set<string>();
    for await (const { namespace } of this.#items([])) {
      const fits = matchConditions.every(({ matchType, path }) => {
        const labels = matchType === 'prefix' ? namespace : namespace.slice(-path.length);
        return path.length <= labels.length && path.every((label, at) => label === '*' || label === labels[at]);
      });
      if (fits) paths.add(pathOf(namespace.slice(0, maxDepth)));
    }
    return [...paths]
      .sort()
      .slice(offset, offset + limit)
      .map((path) => path.split('.'));
  }
}

const store = new EngramStore(new EngramClient({ url: 'http://127.0.0.1:7432', space: 'langgraph' }));
const graph = new StateGraph(Annotation.Root({ user: Annotation<string>, city: Annotation<string> }))
  .addNode('note', async ({ user, city }, config) => {
    await config.store!.put(['users', user], 'home', { fact: `Lives in ${city}` });
    return {};
  })
  .addEdge(START, 'note')
  .compile({ store });

await graph.invoke({ user: 'ada', city: 'Porto' });
await graph.invoke({ user: 'bo', city: 'Graz' });
await graph.invoke({ user: 'ada', city: 'Lisbon' });
console.log((await store.search(['users', 'ada'], { query: 'where she lives' })).map(({ value }) => value));

/* It prints:
[ { fact: 'Lives in Lisbon' } ]
*/
