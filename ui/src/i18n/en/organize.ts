export const organize = {
  "organize.rename": "Rename",
  "organize.name": "New name",
  "organize.renamed": "Renamed",
  "organize.move": "Move to project",
  "organize.move.yes": "Move",
  "organize.project": "Project",
  "organize.move.help": "Choose a project, or type the name of a new one. A sweep moves only as a whole.",
  "organize.moved": "Moved {n} {n|run|runs} to {project}",
};
