/** Stores the first half of each retrieval set, and gives questions to the hook for prompts. */
import { notesFor } from '@engram/cli/agents';
import { Random } from '@engram/kernel';
import { table } from '../locomo/report.js';
import type { RetrievalSet, SetQuestion } from '../retrieval/sets.js';
import { searchIn } from './search-in.js';

const promptsMax = 150;

export async function promptRates(sets: readonly RetrievalSet[]): Promise<string> {
  const rows: { readonly name: string; readonly rates: readonly number[] }[] = [];
  for (const set of sets) rows.push({ name: set.name, rates: await ratesOf(set, sets) });
  const means = [0, 1, 2].map((column) => meanOf(rows.map(({ rates }) => rates[column]!).filter(Number.isFinite)));
  return table(
    ['share of prompts', 'answer stored: adds it', 'not stored: adds anything', 'of other sets: adds anything'],
    [...rows, { name: 'mean', rates: means }].map(({ name, rates }) => [
      name,
      ...rates.map((rate) => (Number.isNaN(rate) ? '-' : rate.toFixed(3))),
    ]),
  ).join('\n');
}

async function ratesOf(set: RetrievalSet, sets: readonly RetrievalSet[]): Promise<number[]> {
  const [space, memories] = [...set.spaces][0]!;
  const stored = memories.slice(0, Math.ceil(memories.length / 2));
  const search = searchIn(stored);
  const ids = new Set(stored.map(({ id }) => id));
  const own = set.questions.filter((question) => question.space === space);
  const isAnswered = ({ evidence }: SetQuestion): boolean => evidence.some((id) => ids.has(id));
  // Silence on a prompt in another language would show nothing.
  const others = sets.filter((other) => other !== set && other.language === set.language);
  const rateOf = async (questions: readonly SetQuestion[], needsEvidence: boolean): Promise<number> => {
    const added: number[] = [];
    for (const { text, evidence } of Random.fromSeed(set.name).shuffle(questions).slice(0, promptsMax)) {
      const notes = await notesFor(search, text, undefined);
      added.push(Number(notes.some(({ id }) => !needsEvidence || evidence.includes(id))));
    }
    return meanOf(added);
  };
  return [
    await rateOf(own.filter(isAnswered), true),
    await rateOf(
      own.filter((question) => !isAnswered(question)),
      false,
    ),
    await rateOf(
      others.flatMap(({ questions }) => questions),
      false,
    ),
  ];
}

const meanOf = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length;
