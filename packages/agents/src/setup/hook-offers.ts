import { print, type Terminal } from '@engram/terminal';
import type { Questions } from './questions.js';

const offers = {
  prompt: {
    text: `An agent often answers without looking at its memories. A hook can look for it:
it adds up to three memories to a prompt that they clearly match, and otherwise
nothing. The node of your memories then sees each prompt, and stores none.
Later, --prompt-hook turns it on, and --no-prompt-hook turns it off.`,
    question: 'Recall for each prompt?',
  },
  end: {
    text: `A hook can store each conversation when it ends: what you typed, and what came of
it. Well-known kinds of passwords and tokens are masked. Everybody who can read
these memories can then read your conversations.
Later, --capture turns it on, and --no-capture turns it off.`,
    question: 'Capture each conversation?',
  },
} as const;

/** Whether the user wants a hook that is off by default. */
export async function offerHook({ stderr }: Terminal, questions: Questions, on: keyof typeof offers): Promise<boolean> {
  if (!questions.areInteractive) return false;
  print(stderr, offers[on].text);
  return questions.confirm(offers[on].question);
}
