import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { json } from './json-text.js';

const value = { command: 'npx', args: ['-y', '"quoted"'] };
const key = fc.constantFrom('a', 'b', 'servers', 'other', 'ä "b"');
const document = fc.dictionary(key, fc.dictionary(key, fc.jsonValue({ maxDepth: 2 })), { minKeys: 1 });
const comment = fc.constantFrom('', ' // of the user, {[', ' /* of the user, */');

/** JSON as different editors write it, with a comment behind every line. */
const textOf = (content: fc.Arbitrary<object>) =>
  fc
    .tuple(content, fc.constantFrom(undefined, 1, 2, 4, '\t'), comment, fc.constantFrom('\n', '\r\n'), fc.boolean())
    .map(([settings, indent, said, eol, endsLine]) => {
      const written = JSON.stringify(settings, null, indent);
      return (indent === undefined ? written : written.replaceAll('\n', `${said}${eol}`)) + (endsLine ? eol : '');
    });

test('a key is added to any JSON file, and removing it restores every byte, unless the object was empty before', async () => {
  await fc.assert(
    fc.property(textOf(document), (before) => {
      const content = json.read(before) as Record<string, object>;
      const after = json.set(before, ['servers', 'engram'], value);
      expect(json.read(after)).toEqual({ ...content, servers: { ...content['servers'], engram: value } });
      if (Object.keys(content['servers'] ?? [0]).length > 0)
        expect(json.remove(after, ['servers', 'engram'])).toBe(before);
    }),
  );
});

test('an item is added behind the others, and removing it restores every byte', async () => {
  const lists = fc.record({ list: fc.array(fc.jsonValue({ maxDepth: 1 }), { minLength: 1, maxLength: 3 }) });
  await fc.assert(
    fc.property(textOf(lists), (before) => {
      const { list } = json.read(before) as { list: unknown[] };
      const after = json.append(before, ['list'], value);
      expect(json.read(after)).toEqual({ list: [...list, value] });
      expect(json.remove(after, ['list', list.length])).toBe(before);
    }),
  );
});

test('any entry can be removed from a file that others have arranged', async () => {
  await fc.assert(
    fc.property(textOf(document), fc.nat(), (before, choice) => {
      const content = json.read(before);
      const keys = Object.keys(content);
      const removed = keys[choice % keys.length]!;
      const { [removed]: _removed, ...rest } = content;
      expect(json.read(json.remove(before, [removed]))).toEqual(rest);
    }),
  );
});
