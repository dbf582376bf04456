/** Gives tasks and real prompts to the hook for prompts, with the facts of one project at a time. */
import { readFileSync } from 'node:fs';
import { notesFor } from '@engram/cli/agents';
import { table } from '../locomo/report.js';
import { searchIn, type Stored } from './search-in.js';

interface Project {
  readonly name: string;
  readonly facts: readonly Stored[];
  /** Each one needs the memory with this id. */
  readonly tasks: readonly { readonly text: string; readonly needs: string }[];
  /** `helpful` has the ids of the memories that are labelled so. Any other addition is noise. */
  readonly prompts: readonly { readonly text: string; readonly helpful: readonly string[] }[];
}

interface Cases {
  /** They are in the space of every project. */
  readonly memories: readonly Stored[];
  readonly projects: readonly Project[];
}

export async function promptTasks(file: string): Promise<string> {
  const { memories, projects } = JSON.parse(readFileSync(file, 'utf8')) as Cases;
  const rows: { readonly name: string; readonly counts: readonly number[] }[] = [];
  for (const project of projects) rows.push({ name: project.name, counts: await countsOf(project, memories) });
  const columns = ['tasks', 'with their memory', 'with another', 'prompts', 'with any', 'with noise'];
  const totals = columns.map((_, column) => rows.reduce((sum, { counts }) => sum + counts[column]!, 0));
  return table(
    [`${memories.length} other memories`, ...columns],
    [...rows, { name: 'total', counts: totals }].map(({ name, counts }) => [name, ...counts.map(String)]),
  ).join('\n');
}

async function countsOf({ facts, tasks, prompts }: Project, memories: readonly Stored[]): Promise<number[]> {
  const search = searchIn([...memories, ...facts]);
  const answered = async <Case extends { readonly text: string }>(cases: readonly Case[]) => {
    const all: (Case & { readonly ids: readonly string[] })[] = [];
    for (const one of cases)
      all.push({ ...one, ids: (await notesFor(search, one.text, undefined)).map(({ id }) => id) });
    return all;
  };
  const [ofTasks, ofPrompts] = [await answered(tasks), await answered(prompts)];
  return [
    ofTasks,
    ofTasks.filter(({ ids, needs }) => ids.includes(needs)),
    ofTasks.filter(({ ids, needs }) => ids.some((id) => id !== needs)),
    ofPrompts,
    ofPrompts.filter(({ ids }) => ids.length > 0),
    ofPrompts.filter(({ ids, helpful }) => ids.some((id) => !helpful.includes(id))),
  ].map(({ length }) => length);
}
