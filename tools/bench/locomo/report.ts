import { ablation, searchInProcess } from './in-process.js';
import type { Conversation } from './dataset.js';
import { askAll, figuresOf, type Figures, type Outcome, type Search } from './measure.js';
import { PlainBm25 } from './plain-bm25.js';

/**
 * The conversations that were used to tune the constants of recall: five of LoCoMo, and two whose questions use
 * other words than the evidence.
 */
const tunedOn: readonly string[] = ['26', '30', '41', '42', '43', 'field', 'kitchen'];

export interface Row {
  readonly name: string;
  readonly all: Figures;
  readonly tuned: Figures;
  readonly heldOut: Figures;
}

export interface Report {
  readonly conversations: number;
  readonly memories: number;
  readonly questions: number;
  /** Questions that cannot be answered, because their evidence names no turn. */
  readonly leftOut: number;
  readonly systems: readonly Row[];
  /** Evidence recall@10 by question category, one entry per system. */
  readonly categories: readonly {
    readonly name: string;
    readonly evidenceAt10: readonly { readonly category: number; readonly questions: number; readonly value: number }[];
  }[];
  readonly ablation: readonly Row[];
}

/** Asks every question of the baseline, of Engram with each kind of cue, and of Engram with more and more parts. */
export async function reportOn(
  conversations: readonly Conversation[],
  engram: readonly { readonly name: string; readonly search: Search }[],
): Promise<Report> {
  const baseline = { name: 'plain BM25', outcomes: await askAll(conversations, searchPlain()) };
  const systems = [baseline];
  for (const { name, search } of engram) systems.push({ name, outcomes: await askAll(conversations, search) });
  const steps: Row[] = [];
  for (const { name, tuning, withTags = true } of ablation) {
    steps.push(rowOf(name, await askAll(conversations, searchInProcess(tuning, { isTagged: () => withTags }))));
  }
  const sum = (of: (conversation: Conversation) => number): number =>
    conversations.reduce((total, conversation) => total + of(conversation), 0);
  return {
    conversations: conversations.length,
    memories: sum(({ turns }) => turns.length),
    questions: sum(({ questions }) => questions.length),
    leftOut: sum(({ unanswerable }) => unanswerable),
    systems: systems.map(({ name, outcomes }) => rowOf(name, outcomes)),
    categories: systems.map(({ name, outcomes }) => ({ name, evidenceAt10: byCategory(outcomes) })),
    ablation: [rowOf(baseline.name, baseline.outcomes), ...steps],
  };
}

/** The baseline, over the turns or over other documents that are made of them. */
export function searchPlain(
  documentsOf = ({ turns }: Conversation): ConstructorParameters<typeof PlainBm25>[0] => turns,
): Search {
  const indexes = new Map<string, PlainBm25>();
  return (conversation, question) => {
    let index = indexes.get(conversation.name);
    if (index === undefined) indexes.set(conversation.name, (index = new PlainBm25(documentsOf(conversation))));
    return index.search(question.text, 10);
  };
}

function rowOf(name: string, outcomes: readonly Outcome[]): Row {
  return {
    name,
    all: figuresOf(outcomes),
    tuned: figuresOf(outcomes.filter(({ conversation }) => tunedOn.includes(conversation))),
    heldOut: figuresOf(outcomes.filter(({ conversation }) => !tunedOn.includes(conversation))),
  };
}

function byCategory(outcomes: readonly Outcome[]): Report['categories'][number]['evidenceAt10'] {
  return [...new Set(outcomes.map(({ category }) => category))].sort().map((category) => {
    const figures = figuresOf(outcomes.filter((outcome) => outcome.category === category));
    return { category, questions: figures.questions, value: figures.evidenceAt10 };
  });
}

const categoryNames = ['', 'multi-hop', 'time', 'open domain', 'single-hop'];

/** The report as text: aligned columns with three decimals. */
export function render(report: Report): string {
  const share = (value: number): string => value.toFixed(3);
  const evidence = ({ questions, evidenceAt10 }: Figures): string => (questions === 0 ? '-' : share(evidenceAt10));
  const lines = [
    `${report.conversations} conversations, ${report.memories} memories, ${report.questions} questions of categories 1 to 4` +
      ` (${report.leftOut} left out: their evidence names no turn)`,
    '',
    ...table(
      ['', 'evidence@10', 'hit@1', 'hit@5', 'hit@10', 'tuned-on', 'held-out'],
      report.systems.map(({ name, all, tuned, heldOut }) => [
        name,
        share(all.evidenceAt10),
        share(all.hitAt1),
        share(all.hitAt5),
        share(all.hitAt10),
        evidence(tuned),
        evidence(heldOut),
      ]),
    ),
    `tuned-on: evidence@10 of conversations ${tunedOn.join(', ')}, by which the constants were chosen; held-out: of all others`,
    '',
    'evidence@10 by category',
    ...table(
      [
        '',
        ...report.categories[0]!.evidenceAt10.map(
          ({ category, questions }) => `${categoryNames[category]} (${questions})`,
        ),
      ],
      report.categories.map(({ name, evidenceAt10 }) => [name, ...evidenceAt10.map(({ value }) => share(value))]),
    ),
    '',
    'What each part brings (in process, each line with all parts above it)',
    ...table(
      ['', 'evidence@10', 'gain', 'hit@1', 'hit@5', 'tuned-on', 'held-out'],
      report.ablation.map(({ name, all, tuned, heldOut }, i) => [
        name,
        share(all.evidenceAt10),
        i === 0 ? '' : signed(all.evidenceAt10 - report.ablation[i - 1]!.all.evidenceAt10),
        share(all.hitAt1),
        share(all.hitAt5),
        evidence(tuned),
        evidence(heldOut),
      ]),
    ),
  ];
  return lines.join('\n');
}

function signed(value: number): string {
  return `${value < 0 ? '' : '+'}${value.toFixed(3)}`;
}

/** Aligned columns. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const widths = head.map((title, column) => Math.max(title.length, ...rows.map((row) => row[column]!.length)));
  const line = (cells: readonly string[]): string =>
    cells
      .map((cell, column) => (column === 0 ? cell.padEnd(widths[0]!) : cell.padStart(widths[column]!)))
      .join('  ')
      .trimEnd();
  return [line(head), ...rows.map(line)];
}
