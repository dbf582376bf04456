/** How far a replica is on the way to format 3, which adds forms of entries and kinds of messages. A stage never goes back. */
export const stages = {
  /** It runs release 0.6.0 or an earlier one, which reports no stage. */
  old: 0,
  /** Its release knows the format, and its directory still opens with an earlier one. */
  known: 1,
  /** Its directory has format 3, so an earlier release refuses it. */
  stored: 2,
  /** All directories have format 3, so the new forms may be written and sent. */
  used: 3,
} as const;

export type FormatStage = (typeof stages)[keyof typeof stages];

/**
 * The stage that a replica may store next. It takes two rounds, because a replica that only knows the format can still be rolled
 * back, and would then misread the entries that it gets.
 *
 * @param others What each other replica has last reported, or undefined if it has not been heard.
 */
export function nextStage(own: FormatStage, others: readonly (FormatStage | undefined)[]): FormatStage {
  const heard = others.map((stage) => stage ?? stages.old);
  if (own === stages.used || heard.includes(stages.used)) return stages.used;
  if (heard.includes(stages.old)) return own;
  return heard.includes(stages.known) ? stages.stored : stages.used;
}

export function stageOf(reported: unknown): FormatStage {
  return Object.values(stages).find((stage) => stage === reported) ?? stages.old;
}
