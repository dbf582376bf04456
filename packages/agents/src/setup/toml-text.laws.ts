/** Sets Codex up in files that spell the same settings in every way that TOML has. */
import * as fc from 'fast-check';
import { parse } from 'smol-toml';
import { expect, test } from 'vitest';
import { cases } from '../../../../tools/testing/test-tier.js';
import { clients } from './clients.js';
import { edited } from './part.js';
import { isTable, type Table } from './syntax.js';

const server = { command: 'C:\\Program Files\\node.exe', args: ["/it's/bin/engram.js", 'mcp'] };
const [part] = clients.codex.parts(
  { platform: 'linux', env: { HOME: '/home/ada' }, exists: () => false, list: () => [] },
  { server, reminder: { command: 'engram', args: ['remind', '--for', 'codex'] } },
);
const hook = { type: 'command', command: 'engram remind --for codex', timeout: 20 };
const oldHook = { type: 'command', command: 'node /old/bin/engram.js remind --for codex', timeout: 5 };
const theirHook = { type: 'command', command: 'date' };
const lookalike = '\n# engram setup: from here\n[mcp_servers.engram]\ncommand = "x"\n[[hooks.SessionStart]]\n';

const situation = fc.record({
  ours: fc.constantFrom<Table | undefined>(
    undefined,
    { command: 'engram', args: ['mcp'] },
    { url: 'https://engram.example/mcp', http_headers: { Authorization: 'x' } },
  ),
  added: fc.constantFrom<Table>({}, { required: true }, { env: { A: 'b' }, tools: { recall: { mode: 'auto' } } }),
  servers: fc.subarray(['docs', 'engram.old', 'engram-work']),
  groups: fc.array(fc.shuffledSubarray([oldHook, theirHook], { minLength: 1 }), { maxLength: 3 }),
  choices: fc.iterator(fc.nat(59), { minLength: Infinity }),
  eol: fc.constantFrom('\n', '\r\n'),
  endsLine: fc.boolean(),
});

function settingsOf(servers: readonly string[], engram: Table | undefined, groups: readonly Table[]): Table {
  const all = { ...(engram && { engram }), ...Object.fromEntries(servers.map((name) => [name, { command: name }])) };
  return { notes: lookalike, mcp_servers: all, hooks: { SessionStart: groups }, features: { memories: true } };
}

/** Writes each table under a header, with dotted keys or inline, and puts numbered comments between and behind the lines. */
function spell(settings: Table, choices: Iterator<number>): string {
  const choose = (count: number): number => (choices.next().value as number) % count;
  let comments = 0;
  const comment = (): string => (choose(3) === 0 ? ` # note ${comments++}.` : '');
  const key = (name: string): string => [`"${name}"`, `'${name}'`, name][choose(name.includes('.') ? 2 : 3)]!;
  const keys = (path: readonly string[]): string => path.map(key).join(choose(4) === 0 ? ' . ' : '.');
  const isFilled = (value: unknown): value is Table => isTable(value) && Object.keys(value).length > 0;
  const pairs = (path: string[], value: unknown): string[] =>
    isFilled(value) && choose(2) === 0
      ? Object.entries(value).flatMap(([name, inner]) => pairs([...path, name], inner))
      : [`${keys(path)} = ${inline(value)}`];
  const inline = (value: unknown): string => {
    if (value === lookalike) return `"""\n${lookalike}"""`;
    if (isTable(value))
      return `{ ${Object.entries(value)
        .flatMap(([name, inner]) => pairs([name], inner))
        .join(', ')} }`;
    if (!Array.isArray(value)) return JSON.stringify(value);
    const items = value.map(inline);
    return choose(2) === 0 ? `[${items.join(', ')}]` : `[\n${items.map((item) => `  ${item},\n`).join('')}]`;
  };
  const body = (path: string[], table: Table): string[] => {
    const [here, below]: [string[], string[]] = [[], []];
    for (const [name, value] of Object.entries(table)) {
      const inner = [...path, name];
      if (isTable(value) && choose(3) > 0) {
        const lines = body(inner, value);
        const isImplied = lines[0] === '' && choose(2) === 0;
        below.push(...(isImplied ? [] : ['', `[${keys(inner)}]`]), ...lines);
      } else if (Array.isArray(value) && isTable(value[0]) && choose(3) > 0)
        for (const item of value as Table[]) below.push('', `[[ ${keys(inner)} ]]`, ...body(inner, item));
      else here.push(...pairs([name], value));
    }
    return [...here, ...below];
  };
  return body([], settings)
    .map((line) => line + comment())
    .join('\n');
}

/** Empty tables and arrays mean the same as none. */
function meaning(value: unknown): unknown {
  if (typeof value === 'string') return value.replaceAll('\r\n', '\n');
  if (!isTable(value)) return Array.isArray(value) && value.length === 0 ? undefined : value;
  const entries = Object.entries(value).map(([key, inner]) => [key, meaning(inner)]);
  return entries.some(([, inner]) => inner !== undefined) ? Object.fromEntries(entries) : undefined;
}

test('setup and its removal change only the entries of Engram, and keep comments and line endings', async () => {
  await fc.assert(
    fc.property(situation, ({ ours, added, servers, groups, choices, eol, endsLine }) => {
      const grouped = (lists: readonly Table[][]) =>
        lists.filter((hooks) => hooks.length > 0).map((hooks) => ({ hooks }));
      const spelled = spell(settingsOf(servers, ours && { ...ours, ...added }, grouped(groups)), choices);
      const before = (spelled + (endsLine ? '\n' : '')).replaceAll('\n', eol);
      const theirs = groups.map((hooks) => hooks.filter((one) => one !== oldHook));
      const first = groups.findIndex((hooks) => hooks.includes(oldHook));
      const renewed = groups[first]?.map((one) => (one === oldHook ? { ...oldHook, command: hook.command } : one));
      const wanted = renewed
        ? grouped(theirs.with(first, renewed))
        : [...grouped(theirs), { matcher: 'startup|clear|compact', hooks: [hook] }];

      const after = edited(part!, before, false)!;
      expect(meaning(parse(after))).toEqual(meaning(settingsOf(servers, { ...(ours && added), ...server }, wanted)));
      const removals = [before, after].map((text) => edited(part!, text, true)!);
      for (const text of removals)
        expect(meaning(parse(text))).toEqual(meaning(settingsOf(servers, undefined, grouped(theirs))));
      for (const text of [after, ...removals]) {
        expect(text.match(/# note \d+\./g)).toEqual(before.match(/# note \d+\./g));
        expect(text.replaceAll(eol, '')).not.toMatch(/[\r\n]/);
      }
    }),
    { numRuns: cases(100) },
  );
});
