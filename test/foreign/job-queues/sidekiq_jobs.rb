# Sidekiq's job. As a program it is the producer that main.ts describes.
require "sidekiq"
require "sidekiq/api"

if ENV["PATIENCE_SECONDS"]
  settings = { network_timeout: ENV["PATIENCE_SECONDS"].to_i }
  Sidekiq.configure_server { |config| config.redis = settings }
  Sidekiq.configure_client { |config| config.redis = settings }
end

class Record
  include Sidekiq::Worker

  def perform(number)
    File.write(ENV["RUNS_FILE"], "#{number}\n", mode: "a")
  end
end

if $PROGRAM_NAME == __FILE__
  $stdout.sync = true
  number = 0
  until IO.select([$stdin], nil, nil, ENV["PAUSE_SECONDS"].to_f)
    begin
      Record.perform_async(number += 1)
      puts "added #{number}"
    rescue => error
      puts "error #{error.inspect}"
    end
  end
  unfinished = -> { Sidekiq::Queue.new.size + Sidekiq::RetrySet.new.size + Sidekiq::DeadSet.new.size }
  deadline = Time.now + ENV["FINISH_SECONDS"].to_f
  sleep 0.5 while unfinished.call > 0 && Time.now < deadline
  puts "unfinished #{unfinished.call}"
end
