/** The YAML between two `---` lines at the start of a Markdown file. */
import { parseDocument } from 'yaml';
import { isObject, type Fields } from './entries.js';

export interface MarkdownPart {
  /** Every value is a text, a list or a map: `007` stays `007`. */
  readonly matter: Fields;
  /** The number of lines of the file before the body. */
  readonly linesBefore: number;
  readonly body: string;
  /** Whether it is a memory of mem0's plugin, whose front matter no person wrote. */
  readonly isExported: boolean;
}

const charactersMax = 16_384;
const alias = /(^|[\s[,])[*&]\S/;

/** A file has one part, except for an export of mem0's plugin, which has front matter for each memory. */
export function* partsOf(markdown: string): Generator<MarkdownPart> {
  const exported = /^(?=---\nid: .*\ncreated_at: )/m;
  let linesBefore = 0;
  const isExported = markdown.search(exported) === 0;
  for (const text of isExported ? markdown.split(exported) : [markdown]) {
    const [block = '', yaml] =
      /^\n*---[ \t]*\n(\S.*?)\n(?:---|\.\.\.)[ \t]*(?:\n|$)/s.exec(text.slice(0, charactersMax)) ?? [];
    const matter = yaml === undefined ? undefined : matterOf(yaml);
    yield matter === undefined
      ? { matter: {}, linesBefore, body: text, isExported }
      : { matter, linesBefore: linesBefore + lineEndsIn(block), body: text.slice(block.length), isExported };
    linesBefore += lineEndsIn(text);
  }
}

/** Undefined if the lines are text between two rules. */
function matterOf(yaml: string): Fields | undefined {
  const document = parseDocument(yaml, { schema: 'failsafe', logLevel: 'silent' });
  // Agents and editors write `description: a: b` and `globs: *.ts`, which are not YAML.
  if (document.errors.length === 0 && !alias.test(yaml)) {
    const value: unknown = document.toJS();
    return isObject(value) && !/^#.*\n\n/.test(yaml) ? value : undefined;
  }
  const pairs = yaml.split(/\n(?=\S)/).map((entry) => /^([\w-]+):(.*)$/s.exec(entry));
  if (pairs.includes(null)) return undefined;
  const byKey = [...Map.groupBy(pairs, (pair) => pair![1]!)];
  // A key that is written twice keeps both values.
  return Object.fromEntries(
    byKey.map(([key, same]) => {
      const values = [...new Set(same.map((pair) => valueOf(pair![2]!)))];
      return [key, values.length === 1 ? values[0] : values.flat()];
    }),
  );
}

/** One entry that is not YAML leaves the lists and quotes of the others as they are. */
function valueOf(written: string): unknown {
  const document = parseDocument(`value:${written}`, { schema: 'failsafe', logLevel: 'silent' });
  const isYaml = /^\s*[\n["']/.test(written) && document.errors.length === 0 && !alias.test(written);
  const parsed: unknown = isYaml ? document.toJS() : undefined;
  return isObject(parsed) ? parsed['value'] : written.trim();
}

function lineEndsIn(text: string): number {
  return text.split('\n').length - 1;
}
