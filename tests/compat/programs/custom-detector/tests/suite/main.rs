mod configuration;
mod detector;
