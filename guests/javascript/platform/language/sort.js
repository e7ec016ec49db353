// Makes `sort` give Node's results even for common comparators that are inconsistent.
//
// Much code has comparators such as `a < b ? -1 : 0`, or one that returns NaN for a missing field. The language doesn't
// define the order that they produce. For a short array, we make exactly the same comparisons as Node, so any
// comparator gives the same order as there.

const { sort, toSorted } = Array.prototype;

/** From this length on, Node sorts parts of the array and merges them. We don't imitate that, and use `sortLong`. */
const MIN_MERGED_LENGTH = 64;

/**
 * Sorts as Node does for short arrays. It takes the leading items that are already in ascending or descending order,
 * and then inserts the others one by one.
 */
function sortShort(items, compare) {
  if (items.length < 2) return items;

  const isDescending = compare(items[1], items[0]) < 0;
  let end = 2;
  while (end < items.length && compare(items[end], items[end - 1]) < 0 === isDescending) end++;
  const sorted = items.slice(0, end);
  if (isDescending) sorted.reverse();

  for (const item of items.slice(end)) {
    let [low, high] = [0, sorted.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (compare(item, sorted[middle]) < 0) high = middle;
      else low = middle + 1;
    }
    sorted.splice(low, 0, item);
  }
  return sorted;
}

/**
 * Sorts with the engine's algorithm, but calls the comparator as Node does. Node only asks whether a later item is less
 * than an earlier one, so we ask only that question too.
 */
function sortLong(items, compare) {
  const compareAt = (first, second) => {
    if (first > second) return compare(items[first], items[second]) < 0 ? -1 : 1;
    return compare(items[second], items[first]) < 0 ? 1 : -1;
  };
  return sort.call([...items.keys()], compareAt).map((index) => items[index]);
}

Array.prototype.sort = function (compare) {
  if (typeof compare !== "function") return sort.call(this, compare);

  // The comparator never sees `undefined`. Those items come last, and only the gaps of a sparse array follow them.
  const [items, { length }] = [[], this];
  let count = 0;
  for (let at = 0; at < length; at++) {
    if (this[at] !== undefined) items.push(this[at]);
    if (at in this) count++;
  }

  const sorted = (items.length < MIN_MERGED_LENGTH ? sortShort : sortLong)(items, compare);
  for (let at = 0; at < count; at++) this[at] = sorted[at];
  for (let at = count; at < length; at++) delete this[at];
  return this;
};

Array.prototype.toSorted = function (compare) {
  return typeof compare === "function" ? Array.from(this).sort(compare) : toSorted.call(this, compare);
};
