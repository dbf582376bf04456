/** Ordinary word searches, with one setting for all sets. Each joins the terms of a cue with OR. */
import { createRequire } from 'node:module';
import { cutOff } from '../locomo/measure.js';
import type { System } from './score.js';

export interface Peers {
  readonly peers: readonly System[];
  readonly leftOut: readonly { readonly name: string; readonly reason: string }[];
}

type Loaders = Readonly<Record<string, () => Promise<System['index']>>>;

const loaders: Loaders = {
  'FTS5 porter': () => fts5('porter unicode61', wordsOf),
  'FTS5 trigram': () => fts5('trigram', trigramsOf),
  MiniSearch: miniSearch,
};

/** The peers whose packages load. They are development dependencies, which an installation may omit. */
export async function loadPeers(from: Loaders = loaders): Promise<Peers> {
  const peers: System[] = [];
  const leftOut = [];
  for (const [name, load] of Object.entries(from)) {
    try {
      peers.push({ name, index: await load() });
    } catch (error) {
      leftOut.push({ name, reason: (error as Error).message.split('\n')[0]! });
    }
  }
  return { peers, leftOut };
}

async function fts5(tokenizer: string, termsOf: (cue: string) => readonly string[]): Promise<System['index']> {
  const { Database } = (await import('node-sqlite3-wasm')).default;
  return (memories) => {
    const database = new Database();
    database.exec(`CREATE VIRTUAL TABLE memories USING fts5(content, tokenize = '${tokenizer}'); BEGIN`);
    for (const [row, { content }] of memories.entries())
      database.run('INSERT INTO memories (rowid, content) VALUES (?, ?)', [row, content]);
    database.exec('COMMIT');
    return {
      search(cue) {
        const phrases = [...new Set(termsOf(cue.toLowerCase().replaceAll('\0', ' ')))].map(
          (term) => `"${term.replaceAll('"', '""')}"`,
        );
        if (phrases.length === 0) return [];
        return database
          .all('SELECT rowid FROM memories WHERE memories MATCH ? ORDER BY rank LIMIT ?', [
            phrases.join(' OR '),
            cutOff,
          ])
          .map(({ rowid }) => memories[rowid as number]!.id);
      },
      close: () => database.close(),
    };
  };
}

function wordsOf(text: string): string[] {
  return text.match(/[\p{L}\p{M}\p{N}]+/gu) ?? [];
}

/** Also across spaces, as the tokenizer cuts the memories: those trigrams find short words and pairs of words. */
function trigramsOf(text: string): string[] {
  const letters = Array.from(text);
  return letters.slice(2).map((last, at) => letters[at]! + letters[at + 1]! + last);
}

/** Languages that are written without spaces between words. */
const unspaced = new Set(['zh', 'ja', 'th']);

async function miniSearch(): Promise<System['index']> {
  const { default: MiniSearch } = await import('minisearch');
  // The package has no types. Its lists are named by ISO 639-3 codes, which `Intl` shortens.
  const lists = createRequire(import.meta.url)('stopword') as Record<string, readonly string[]>;
  const codes = Object.keys(lists).filter((code) => /^[a-z]{3}$/.test(code));
  return (memories, language) => {
    const code = codes.find((long) => new Intl.Locale(long).language === language);
    const stopWords = new Set(code === undefined ? [] : lists[code]);
    const index = new MiniSearch({
      fields: ['content'],
      ...(unspaced.has(language) && { tokenize: segmenterOf(language) }),
      processTerm: (term) => (stopWords.has(term.toLowerCase()) ? null : term.toLowerCase()),
      searchOptions: { prefix: true, fuzzy: 0.2 },
    });
    index.addAll(memories);
    return {
      search: (cue) =>
        index
          .search(cue)
          .slice(0, cutOff)
          .map(({ id }) => id as string),
    };
  };
}

function segmenterOf(language: string): (text: string) => string[] {
  const segmenter = new Intl.Segmenter(language, { granularity: 'word' });
  return (text) => [...segmenter.segment(text)].filter(({ isWordLike }) => isWordLike).map(({ segment }) => segment);
}
