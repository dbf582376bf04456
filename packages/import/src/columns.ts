/** The roles of the columns of a table, and of the fields of a JSON record that is read like a row. */

/** These only describe a row, so any of their usual names counts: best first, in lower case and without punctuation. */
const usualNames = {
  content: 'content memory text note notes fact observation body message memo description contents memories',
  title: 'title subject heading headline topic name summary',
  tags: 'tags tag labels label categories category keywords',
  when: 'when createdat created createdtime createdon createddate timestamp datetime date time',
  confidence: 'confidence',
  embedding: 'embedding',
};

/** The names of the fields that have the text of an item in a list. */
export const itemTextNames = `${usualNames.content} ${usualNames.title}`.split(' ');

/** These decide where a memory goes and how long it lasts, so only Engram's exact names count. */
const exactNames = {
  id: ['id'],
  space: ['memory_space'],
  expires: ['expires_at', 'engram.expires_at'],
  metadata: ['metadata'],
};

/** The names of release 0.6.0. They find the rows that it has stored, so they must stay as they are. */
const releasedNames = {
  ...usualNames,
  title: 'title subject heading headline topic name',
  id: 'id',
  space: 'memoryspace',
  expires: 'expiresat engramexpiresat expirationdate expires expiry',
  metadata: 'metadata',
};

/** Titles that are a text by themselves. */
const titlesAsContent = 'title subject summary headline';

export type Role = keyof typeof usualNames | keyof typeof exactNames;

export interface Roles {
  /** The index of the column with each role. There is no text without that of the content. */
  readonly columns: Readonly<Partial<Record<Role, number>>>;
  /** The indexes of the columns that the user has named for the text. The first is that of the content. */
  readonly textColumns?: readonly number[];
}

export function rolesOf(names: readonly string[], textNames?: readonly string[]): Roles {
  const exact = Object.entries({ ...exactNames, tags: ['tags'] }).flatMap(([role, spellings]) => {
    const name = spellings.find((spelling) => names.includes(spelling));
    return name === undefined ? [] : [[role, names.indexOf(name)] as const];
  });
  return withText({ ...columnsNamed(usualNames, names), ...Object.fromEntries(exact) }, names, textNames);
}

/** For a table without a column of content, such as a list of issues without their descriptions. */
export function rolesWithTitleOnly(names: readonly string[]): Roles {
  const { content } = columnsNamed({ content: titlesAsContent }, names);
  const { title: _title, ...columns } = rolesOf(names).columns;
  return { columns: content === undefined ? {} : { ...columns, content } };
}

/** For a record that has no other text. As a usual name, `desc` would change the ids of rows that have it beside a title. */
export function rolesOfCard(names: readonly string[]): Roles {
  const content = names.indexOf('desc');
  return { columns: content !== -1 && names.includes('name') ? { ...rolesOf(names).columns, content } : {} };
}

export function releasedRolesOf(names: readonly string[], textNames?: readonly string[]): Roles {
  return withText(columnsNamed(releasedNames, names), names, textNames);
}

function withText(columns: Roles['columns'], names: readonly string[], textNames?: readonly string[]): Roles {
  if (textNames === undefined) return { columns };
  const textColumns = textNames.map((wanted) => indexOfName(names, wanted));
  if (textColumns.includes(-1)) return { columns: {} };
  const { title: _title, ...others } = columns;
  return { columns: { ...others, content: textColumns[0]! }, textColumns };
}

export function indexOfName(names: readonly string[], wanted: string): number {
  return names.includes(wanted) ? names.indexOf(wanted) : names.map(plainName).indexOf(plainName(wanted));
}

export function plainName(name: string): string {
  return name
    .normalize()
    .toLowerCase()
    .replace(/[^\p{L}\d]/gu, '');
}

function columnsNamed(roles: Partial<Record<Role, string>>, names: readonly string[]): Roles['columns'] {
  const plain = names.map(plainName);
  const found = Object.entries(roles).flatMap(([role, spellings]) => {
    const name = spellings.split(' ').find((spelling) => plain.includes(spelling));
    return name === undefined ? [] : [[role, plain.indexOf(name)] as const];
  });
  return Object.fromEntries(found);
}
