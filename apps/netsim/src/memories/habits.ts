/**
 * Activities of clients and machines in addition to storing under faults. Each can be switched, and the report
 * counts it.
 */
export const habits = {
  early: 'clients begin before the cluster has all of its copies',
  repeats: 'a client repeats what it does not know the fate of, on any node, with the same id and key',
  contests: 'two clients store other contents under one id',
  forgets: 'clients forget memories, and repeat that',
  reads: 'clients read through every node, during faults and afterwards',
  searches: 'clients recall from all spaces at once',
  'full-disks': 'disks fill up, and have room again',
  'lost-disk': 'one machine comes back with an empty disk',
  joiner: 'a node that ran alone joins the cluster',
  diary: 'clients write to a space that every side of a network partition may write',
  liar: 'one node claims what is not so, beside its ordinary work',
  purges: 'a client forgets secrets, and an operator purges and then searches all disks for them',
  deletes: 'clients forget by tag, delete spaces, and use their names and ids again',
  clocks: 'memories live for 90 days, and the clock of one node is wrong by a year for a while',
} as const;

export type Habit = keyof typeof habits;
export const allHabits = Object.keys(habits) as Habit[];
