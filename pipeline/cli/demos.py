"""The commands that run an example."""

from pipeline.cli.command import Commands, add_command, add_device_option

TITLE = "Try an example"

DEMOS = {
    "demo": "run the whole pipeline on rendered streets, in minutes",
    "demo-street": "make a highway from labels, at the size of its real video, in a quarter of an hour",
    "demo-remove": "remove a walking woman from a video, with one mask",
    "demo-edit": "colour a grey video from three coloured frames, in minutes",
    "demo-portrait": "make a portrait, at the size of its real video, in minutes",
    "demo-face": "learn a face from a real video, in minutes",
    "demo-person": "learn a walking person from a real video, in minutes",
}


def add_commands(commands: Commands) -> None:
    for name, help_text in DEMOS.items():
        dataset = "sample-street" if name == "demo" else name
        demo = add_command(commands, name, "flows.run:run", help_text)
        demo.set_defaults(dataset=dataset)
        add_device_option(demo)
    help_text = "generate 2048x1024 video from the labels of a rendered street, with the bundled model"
    large = add_command(commands, "demo-2k", "pipeline.commands.demo_2k:run", help_text)
    large.add_argument("--seconds", type=float, default=3.0, help="the length of the video; default: 3")
    add_device_option(large)
