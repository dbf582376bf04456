/** Gives tasks and real prompts to the hook for prompts, among the memories of one project. */
import { readFileSync } from 'node:fs';
import { notesFor } from '@engram/cli/agents';
import { table } from '../locomo/report.js';
import { searchIn, type Stored } from './search-in.js';

interface Case {
  readonly half: string;
  readonly text: string;
}

interface Cases {
  readonly memories: readonly Stored[];
  /** Each one needs the memory with this id. */
  readonly tasks: readonly (Case & { readonly needs: string })[];
  /** `helpful` has the ids of the memories that are labelled so. Any other addition is noise. */
  readonly prompts: readonly (Case & { readonly helpful?: readonly string[] })[];
}

export async function promptTasks(file: string): Promise<string> {
  const { memories, tasks, prompts } = JSON.parse(readFileSync(file, 'utf8')) as Cases;
  const search = searchIn(memories);
  const count = async <One extends Case>(cases: readonly One[], counts: (ids: string[], one: One) => boolean) => {
    let sum = 0;
    for (const one of cases) {
      const ids = (await notesFor(search, one.text, undefined)).map(({ id }) => id);
      sum += Number(counts(ids, one));
    }
    return `${sum} of ${cases.length}`;
  };
  const rows: string[][] = [];
  for (const half of new Set(tasks.map((task) => task.half))) {
    const isOfHalf = (one: Case): boolean => one.half === half;
    rows.push([
      half,
      await count(tasks.filter(isOfHalf), (ids, { needs }) => ids.includes(needs)),
      await count(prompts.filter(isOfHalf), (ids) => ids.length > 0),
      await count(prompts.filter(isOfHalf), (ids, { helpful = [] }) => ids.some((id) => !helpful.includes(id))),
    ]);
  }
  const head = [`${memories.length} memories`, 'tasks with their memory', 'prompts with any', 'prompts with noise'];
  return table(head, rows).join('\n');
}
