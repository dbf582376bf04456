export { laterFirst } from './close-texts.js';
export { copyKey, groupBy, isPersonal, recordOf, textKey, type Copy } from './copies.js';
export { beginnings, recallDistinct } from './distinct.js';
export { exchangesMentioning } from './exchanges.js';
export { firstMention, mentions } from './mentions.js';
export { filtersOf, preferring, relationOf } from './projects.js';
export { restating, wordingOf, type Wording } from './restated.js';
export { callsAtOnce, copiesOf, remembering, windows, type Hit, type Search } from './search.js';
export { hasTaskWords, statementOf, taskWordsOf } from './task-words.js';
