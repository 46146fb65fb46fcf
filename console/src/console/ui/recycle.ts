// Which element of a list shows which row.

export interface Cell {
  /** Stands for the element. */
  key: symbol;
  index: number;
}

/** Cells in the order of the rows. A row that stays keeps its element. */
export function ordered(before: Cell[], rows: number[]): Cell[] {
  const known = new Map(before.map((cell) => [cell.index, cell]));
  return rows.map((index) => known.get(index) ?? { key: Symbol(), index });
}

/** Cells in their earlier order: a row that comes takes the element of one that goes, and none is moved. */
export function recycled(before: Cell[], rows: number[]): Cell[] {
  const [had, wanted] = [new Set(before.map(({ index }) => index)), new Set(rows)];
  const coming = rows.filter((index) => !had.has(index));
  const kept = before.flatMap((cell) => {
    if (wanted.has(cell.index)) return cell;
    return coming.length ? { key: cell.key, index: coming.shift()! } : [];
  });
  return [...kept, ...ordered([], coming)];
}
