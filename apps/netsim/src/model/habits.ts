/** What happens in a run besides stores and faults. Each seed turns some of them on, because all together would hide each other. */
export const habits = {
  early: 'clients begin before the cluster has all of its copies',
  repeats:
    'clients send writes again with the same id or key, on any node: at once if the outcome is unknown, or much later',
  contests: 'clients store other contents under one id, and resolve the conflicts',
  batches: 'clients store up to 150 memories in one request',
  corrections: 'memories supersede earlier ones',
  vectors: 'memories have vectors, now and then of the wrong dimension',
  haste: 'during the faults, half of the requests have a deadline of a few hundred milliseconds',
  levels: 'some writes ask only for the level local',
  forgets: 'clients forget memories by id',
  filters: 'clients forget by tag, metadata or match, until no node is missing',
  deletes: 'clients delete spaces, and use their names and ids again',
  policies: 'clients change the ack level of spaces',
  diary: 'clients give spaces the partition policy available, and take it back',
  expiry: 'memories expire, and clients set and lift times to live',
  reads: 'clients get, list and recall through every node, at every consistency',
  searches: 'clients recall from all spaces at once',
  purges: 'an operator purges, and then searches all disks for what was forgotten',
  backups: 'an operator makes backups and archives the log, and restores them into a new cluster under faults',
  upgrade: 'the cluster begins in format 1, and an operator upgrades a node and finalizes',
  joiner: 'a node that ran alone joins the cluster',
  removals: 'an operator decommissions a node, if there are more than three',
  'full-disks': 'disks fill up, and have room again',
  'lost-disk': 'one machine comes back with an empty disk',
  liar: 'one node claims what is not so, beside its ordinary work',
  clocks: 'the clock of one node is wrong by a year for a while',
  takeovers:
    'the cluster has the partition policy available, and among five nodes a replica that is behind takes over alone',
  zones: 'the nodes are in zones of different sizes, and one zone loses its power or its network',
  'broken-link': 'the link between two nodes fails for the whole storm, in one direction or both',
  firewall: 'a firewall stops a part of the traffic of one node for the whole storm',
  'bad-disk': 'the disk of one node is very slow, or hangs, for the whole storm',
  surge: 'crowds of clients send more than the nodes admit, so requests wait in their queues or are refused',
  'long-texts': 'some texts take several turns to index, so writes, recalls and purges wait for their index',
  keys: 'clients put, get, recall and forget keys, crowd on one of them, and compete with conditional puts',
  chats: 'some memories are exchanges of chats, which are forgotten with the fact that they quote',
} as const;

export type Habit = keyof typeof habits;
export const allHabits = Object.keys(habits) as Habit[];
