/** Chooses the memories that are added to a prompt. Nobody has asked for them, so each has to match clearly. */
import { textStart } from '@engram/kernel';
import { analyse } from '@engram/memory/core';
import type { Project } from '@engram/api/origins';
import { laterFirst, preferring, recallDistinct, relationOf, type Hit, type Search } from '@engram/api/repeats';
import type { Cli } from '../cli.js';
import type { Note } from './project-notes.js';

const notesMax = 3;
const inputBytesMax = 4 * 1_048_576;
/** A pasted file or log says little about what is asked, and would take long to search for. */
const promptCharactersMax = 4_000;
/** A longer prompt has half of the words of many a short memory by chance. */
const shortPromptTermsMax = 20;
const confidenceMin = 0.32;

const termsOf = (text: string): readonly string[] => analyse(text).terms;

/** What a client sends to the hook of a prompt. Other input is the prompt itself. */
export async function readPrompt({ stdin }: Cli): Promise<{ readonly prompt: string; readonly cwd?: string }> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of stdin) if ((bytes += piece.length) <= inputBytesMax) pieces.push(Buffer.from(piece));
  // PowerShell may put a byte order mark in front.
  const input = Buffer.concat(pieces).toString().trim();
  if (!input.startsWith('{')) return { prompt: input };
  try {
    const { prompt, cwd } = JSON.parse(input) as Record<string, unknown>;
    return { prompt: typeof prompt === 'string' ? prompt : '', ...(typeof cwd === 'string' && { cwd }) };
  } catch {
    return { prompt: '' };
  }
}

export async function notesFor(search: Search, prompt: string, project: Project | undefined): Promise<readonly Note[]> {
  const text = textStart(prompt, promptCharactersMax).replace(/\p{Surrogate}/gu, '\uFFFD');
  const asked = new Set(termsOf(text));
  if (asked.size < 2) return [];
  const passages = passagesOf(text);
  const isWanted = (hit: Hit): boolean =>
    (project === undefined || relationOf(hit.memory, project) !== 'other') && matchesClearly(hit, asked, passages);
  const ranked = laterFirst(preferring(project, search), termsOf);
  const { hits } = await recallDistinct(ranked, { text }, { limit: notesMax, isWanted });
  return hits.flatMap((hit) => (hit.correctedBy === undefined && isWanted(hit) ? hit.memory : []));
}

/** The terms of each sentence or line. */
function passagesOf(text: string): ReadonlySet<string>[] {
  return text.split(/[.!?]\s|[\n。！？]/).map((passage) => new Set(termsOf(passage)));
}

/**
 * The memory has most words of the prompt, a short prompt has half of those of the memory, or the memory and one sentence
 * share half of their words. Confidence alone does not tell: it is high for one rare word of a short prompt, and low
 * for every hit of a long one.
 */
function matchesClearly(
  { memory, confidence }: Hit,
  asked: ReadonlySet<string>,
  passages: readonly ReadonlySet<string>[],
): boolean {
  const own = new Set(termsOf(textStart(memory.content, promptCharactersMax)));
  const sharedWith = (terms: ReadonlySet<string>): number => [...own].filter((term) => terms.has(term)).length;
  const shared = sharedWith(asked);
  const half = Math.max(3, own.size / 2);
  if (asked.size <= shortPromptTermsMax && shared >= half) return true;
  if (passages.some((passage) => sharedWith(passage) >= Math.max(half, passage.size / 2))) return true;
  // A long memory has any two words by chance.
  const isEnough = shared >= 3 || (shared === 2 && own.size <= 10);
  return isEnough && shared >= 0.6 * asked.size && confidence >= confidenceMin;
}
