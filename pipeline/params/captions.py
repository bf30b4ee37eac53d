"""`datasets.NAME.captions`: captions that a model writes."""

from typing import Any

from pydantic import Field, model_validator

from pipeline.params.preprocessing import OptionalBackend
from pipeline.params.section import Few

SMOLVLM2 = "HuggingFaceTB/SmolVLM2-500M-Video-Instruct@4cde9d208e19519c36917aa170fffc7e381aa0ad"


class Captions(OptionalBackend):
    """A caption for each clip that has none: see docs/guide/export.md. Only a dataset has this section."""

    backend: str | None = None
    """`transformers`, or the path of a custom backend, with .py. null = no model writes captions."""
    options: dict[str, Any] = Field(default={})
    """Keyword arguments of `build` in the file of the backend."""
    frames: Few = 3
    """Frames of each clip that the model sees, evenly spread."""
    prefix: str = ""
    """Text before every caption, such as a trigger word. Changing it recomputes nothing."""
    corrections: dict[str, str] = Field(default={})
    """Captions by the name of their clip. They replace any other, and no model describes these clips."""

    def key_fields(self) -> dict[str, Any]:
        return self.model_dump(exclude={"prefix", "corrections"}, exclude_defaults=True)

    @property
    def model_name(self) -> str:
        """What pages and exports name as the author of a caption."""
        if self.own_file:
            return f"{self.own_file.name} {self.options.get('model', '')}".strip()
        return str(self.options.get("weights", ""))

    @model_validator(mode="before")
    @classmethod
    def _with_default_weights(cls, values: Any) -> Any:
        """Names the default weights in `options`, so that they count in keys and are fetched before a run."""
        if not isinstance(values, dict) or not isinstance(options := values.get("options", {}), dict):
            return values
        if misplaced := sorted(values.keys() & {"weights", "prompt", "max_tokens"}):
            raise ValueError(f"{misplaced[0]} is an option of the backend: move it into `options`")
        if values.get("backend") == "transformers":
            return {**values, "options": {"weights": SMOLVLM2, **options}}
        return values if values.get("backend") else {**values, "options": {}}
