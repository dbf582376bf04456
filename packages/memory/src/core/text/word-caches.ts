import { renewVocabulary } from './analysed-memory.js';
import { clearAnalysedWords } from './analysis.js';
import { reachOfCue } from '../small-spaces/cue-reach.js';
import { clearKeptTags } from './memory-terms.js';
import { NumberedTerms } from './numbered-terms.js';

/** Drops the words that this process keeps beside its indexes. Each packed space must be renumbered afterwards. */
export function clearWordCaches(): void {
  clearAnalysedWords();
  clearKeptTags();
  renewVocabulary();
  NumberedTerms.latest = new NumberedTerms();
  // The reach of the last cue has the words that it was compared with. Two different cues replace it for certain.
  for (const text of [' ', '']) reachOfCue(text);
}
