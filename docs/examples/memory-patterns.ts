/** Finds the topic that recurs in a diary. */
import { openMemories } from '@engram/memory';

const memories = await openMemories({ directory: './diary' });
const diary = [
  'Marta wants to open a dance studio',
  'The bank said no to the studio, but Marta keeps dancing',
  'Fixed the leak in the kitchen',
  'Found a room for the dance studio near the harbour',
  'The harbour room is ours: dancing starts in May, in our own studio',
];
for (const [day, text] of diary.entries())
  await memories.remember(text, { id: `day-${day}`, whenMs: Date.UTC(2026, 2, day + 1) });

for (const { label, sources } of await memories.patterns()) console.log(`${label}: ${sources.join(', ')}`);
await memories.close();

/* It prints:
dance studio: day-0, day-1, day-3, day-4
*/
